// Reads and validates the cluster file, which describes the regions, nodes and cluster-wide settings.

import { dirname, resolve } from 'node:path';
import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import type { RateLimits } from '@meridian/core/cluster/access/rate-limits';
import { parseAccessSection } from './access-section.ts';
import { type AlertReceivers, validateAlertReceivers } from './alerts-section.ts';
import { type ClusterBackupTarget, parseBackupTargets, validateBackupLocations } from './backup-section.ts';
import { checkClusterRules } from './cluster-rules.ts';
import { ClusterDocument } from './cluster-schema.ts';
import { computeFileDigests, type FileDigests } from './file-digests.ts';
import { parseLimitsSection } from './limits-section.ts';
import { estimatedRttMs, indexByLinkName, linkName, measuredRttMs } from './measured-regions.ts';
import { readConfiguredText } from './read-file.ts';
import { findSchemaViolation } from './schema-problem.ts';
import { SettingError } from './setting-error.ts';
import { checkStoreHistory } from './store-history.ts';
import { databaseIdentityOf } from './store-location.ts';
import { parseYaml } from './yaml-text.ts';

export interface ClusterNode {
  readonly name: string;
  /** host:port of the HTTP API. */
  readonly http: string;
  /** host:port for other nodes. */
  readonly peer: string;
  /** The absolute path of an embedded store's directory, or the URL of a database. */
  readonly store: string;
  /** The URL of a Redis cache in front of the database. */
  readonly cache?: string;
  /** The store's name on the ring of its region. */
  readonly storeName: string;
  /** The failure domain of the store within its region. */
  readonly zone?: string | undefined;
  /** The store's weight within its region. Greater than 0. */
  readonly capacity: number;
  /** The layout version in which the store was added. The first is 1. */
  readonly joined: number;
}

/** A store that has left its region, or the previous capacity of a store that was resized. */
export interface ClusterFormerStore {
  readonly name: string;
  readonly capacity: number;
  readonly joined: number;
  /** The layout version in which it left. Greater than `joined`. */
  readonly left: number;
}

export interface ClusterRegion {
  readonly name: string;
  readonly latitude: number;
  readonly longitude: number;
  readonly nodes: readonly ClusterNode[];
  readonly formerStores: readonly ClusterFormerStore[];
}

/** A token that is stored in a separate file. */
export interface ClusterTokenFile {
  readonly name: string;
  /** An absolute path. */
  readonly path: string;
  readonly roles: readonly string[];
}

/** A parsed and validated cluster file: names, addresses and stores are unique, and paths are absolute. */
export interface ClusterFile {
  /** As the user wrote it, for messages. */
  readonly path: string;
  readonly cluster: string;
  /** An absolute path. */
  readonly secretFile: string;
  readonly regions: readonly ClusterRegion[];
  /** Round-trip times to emulate between regions, in milliseconds, keyed by `linkName`. */
  readonly wanRttMs: ReadonlyMap<string, number>;
  /** The regions whose nodes may relay connections for other nodes. `undefined`: all. */
  readonly relayRegions: readonly string[] | undefined;
  /** The cap on bulk traffic from one node to a node of another region. `undefined`: none. */
  readonly bulkMbitMax: number | undefined;
  /** `undefined`: the cluster is open, and every client may do everything. */
  readonly access: AccessRules | undefined;
  /** Additional tokens of `access`, which `loadTokenFiles` merges into it. */
  readonly tokenFiles: readonly ClusterTokenFile[];
  /** `undefined`: no limits. */
  readonly limits: RateLimits | undefined;
  readonly backupTargets: readonly ClusterBackupTarget[];
  /** The URLs at or below which clients may start other backups. `undefined`: anywhere. */
  readonly backupPlaces: readonly string[] | undefined;
  readonly alerts: AlertReceivers;
  /** Hashes of the file's content, for comparing it with the cluster files of other nodes. */
  readonly digests: FileDigests;
}

/** @throws SettingError with a one-line message, if the file is missing, unreadable or invalid */
export function readClusterFile(path: string): ClusterFile {
  return parseClusterFile(path, readConfiguredText(path, 'there is no such cluster file'));
}

/** Like `readClusterFile`, for a text that was already read. Its paths are relative to the directory of `path`. */
export function parseClusterFile(path: string, text: string): ClusterFile {
  const document = parseYaml(path, text);
  const problem = findSchemaViolation(ClusterDocument, document);
  if (problem) throw new SettingError(errorLocation(path, problem.path), problem.problem);
  const directory = dirname(resolve(path));
  const clusterDocument = document as ClusterDocument;
  const errorAt = (fieldPath: string, message: string): SettingError =>
    new SettingError(errorLocation(path, fieldPath), message);
  checkClusterRules(clusterDocument, errorAt);
  if (clusterDocument.emptyNodesWait === false)
    throw errorAt(
      'emptyNodesWait',
      'remove this setting. An empty node always waits, until: meridian layout start-alone',
    );
  const regions = clusterDocument.regions.map((region) => resolveRegion(region, directory));
  checkStoreHistory(regions, errorAt);
  return {
    path,
    cluster: clusterDocument.cluster,
    secretFile: resolve(directory, clusterDocument.secretFile),
    regions,
    wanRttMs: indexByLinkName(clusterDocument.wan?.rtt ?? {}),
    relayRegions: clusterDocument.links?.relayRegions,
    bulkMbitMax: clusterDocument.links?.bulkMbitMax,
    access: clusterDocument.access && parseAccessSection(clusterDocument.access, directory, errorAt),
    tokenFiles: (clusterDocument.access?.tokens ?? []).flatMap(({ name, tokenFile, roles }) =>
      tokenFile === undefined ? [] : [{ name, path: resolve(directory, tokenFile), roles }],
    ),
    limits:
      clusterDocument.limits &&
      parseLimitsSection(clusterDocument.limits, clusterDocument.access !== undefined, errorAt),
    backupTargets: parseBackupTargets(
      clusterDocument.backup?.targets ?? [],
      regions.map(({ name }) => name),
      directory,
      errorAt,
    ),
    backupPlaces: clusterDocument.backup?.places && validateBackupLocations(clusterDocument.backup.places, errorAt),
    alerts: validateAlertReceivers(clusterDocument.alerts ?? {}, errorAt),
    digests: computeFileDigests(clusterDocument),
  };
}

type RawRegion = ClusterDocument['regions'][number];
type RawNode = RawRegion['nodes'][number];

function resolveRegion(region: RawRegion, directory: string): ClusterRegion {
  return {
    ...region,
    nodes: region.nodes.map((node) => resolveNode(node, region.nodes, directory)),
    formerStores: (region.formerStores ?? []).map((store) => ({ capacity: 1, joined: 1, ...store })),
  };
}

function resolveNode(node: RawNode, nodes: readonly RawNode[], directory: string): ClusterNode {
  const database = databaseIdentityOf(node.store);
  // Nodes with the same database share one store, so a store setting on any of them applies to all.
  const nodesOfStore =
    database === undefined ? [node] : nodes.filter(({ store }) => databaseIdentityOf(store) === database);
  return {
    ...node,
    store: database === undefined ? resolve(directory, node.store) : node.store,
    storeName: nodesOfStore.find(({ storeName }) => storeName)?.storeName ?? nodesOfStore[0]?.name ?? node.name,
    zone: nodesOfStore.find(({ zone }) => zone)?.zone,
    capacity: nodesOfStore.find(({ capacity }) => capacity)?.capacity ?? 1,
    joined: nodesOfStore.find(({ joined }) => joined)?.joined ?? 1,
  };
}

export function findNode(file: ClusterFile, name: string): { region: ClusterRegion; node: ClusterNode } | undefined {
  for (const region of file.regions) {
    const node = region.nodes.find((candidate) => candidate.name === name);
    if (node) return { region, node };
  }
  return undefined;
}

/**
 * The round-trip time between two regions in milliseconds: from the file, or else from the built-in measurements, or
 * else estimated from the distance. It is 0 within a region.
 */
export function linkRttMs(file: ClusterFile, one: string, other: string): number {
  if (one === other) return 0;
  const knownRttMs = file.wanRttMs.get(linkName(one, other)) ?? measuredRttMs(one, other);
  if (knownRttMs !== undefined) return knownRttMs;
  const [from, to] = [one, other].map((name) => file.regions.find((region) => region.name === name));
  return from && to ? estimatedRttMs(from, to) : 0;
}

function errorLocation(path: string, fieldPath: string): string {
  return fieldPath === '' ? path : `${path}: ${fieldPath}`;
}
