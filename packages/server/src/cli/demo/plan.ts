// Prepares and resets the demo's data directory: its cluster file, secrets and file list.

import { existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { didYouMeanSuffix } from '@meridian/core/base/nearest';
import { orUndefined } from '@meridian/core/base/or-undefined';
import { parseDocument } from 'yaml';
import { type ClusterFile, type ClusterNode, parseClusterFile } from '../../config/cluster-file.ts';
import { findMeasuredRegion, type MeasuredRegion, measuredRegions } from '../../config/measured-regions.ts';
import { createSecretFile } from '../../config/secret-file.ts';
import { SettingError } from '../../config/setting-error.ts';
import { CACHE_FILES } from './cache-server.ts';
import { DEMO_CLUSTER_NAME, generateClusterFileText, HEADING_START, SECRET_FILE } from './cluster-text.ts';
import { CONTROL_FILE } from './control.ts';
import { certificateFiles, makeTokens, TOKEN_FILES } from './demo-security.ts';
import { initialNodesOf, nodesOf, planNodes } from './nodes.ts';
import { DemoFileRegistry, filesOfNode, foreignFileError } from './own-files.ts';
import { ensurePasswordFile, PASSWORD_FILE } from './region-database.ts';
import type { DemoSettings, Engine } from './settings.ts';

const CLUSTER_FILE = 'cluster.yaml';
const PARTIAL_FILE = `${CLUSTER_FILE}.partial`;

/**
 * Writes the demo's cluster file, and its secret at the first start. A later start may add regions and change
 * ports. It may not remove regions, because data that only they hold would be missing.
 * @throws SettingError, before writing anything, if the settings do not match the existing data, or a user's file would be overwritten
 */
export function prepareDemo(settings: DemoSettings): ClusterFile {
  const { dataDir } = settings;
  const old = readDemoClusterFile(dataDir);
  const regions = old ? regionsWithData(old.file, dataDir) : [];
  checkOldRegions(regions, settings);
  const text = generateClusterFileText(planNodes(regions, settings), settings, old?.text);
  const { file, write } = prepareClusterFile(text, settings);
  write();
  return file;
}

/**
 * Validates the text of a cluster file, and adds the files that its nodes need to the demo's file list: the only files
 * that the demo may overwrite or delete. The returned `write` installs the cluster file and its secrets.
 */
export function prepareClusterFile(text: string, { dataDir, engine, hasCache, isSecure }: DemoSettings) {
  const path = join(dataDir, CLUSTER_FILE);
  const file = parseClusterFile(path, text);
  const nodes = nodesOf(file).map(({ name }) => name);
  const secrets = [
    SECRET_FILE,
    ...(isSecure ? Object.values(TOKEN_FILES) : []),
    ...(engine === 'postgres' ? [PASSWORD_FILE] : []),
  ];
  loadOwnFiles(dataDir).register([
    ...[CLUSTER_FILE, PARTIAL_FILE, CONTROL_FILE],
    // A secret that the user has provided is only read, and remains the user's file.
    ...secrets.filter((name) => !existsSync(join(dataDir, name))),
    ...nodes.flatMap((node) => filesOfNode(node, engine)),
    ...(isSecure ? certificateFiles(nodes) : []),
    ...(hasCache ? CACHE_FILES : []),
  ]);
  const write = (): void => {
    if (!existsSync(join(dataDir, SECRET_FILE))) createSecretFile(join(dataDir, SECRET_FILE));
    if (isSecure) makeTokens(dataDir);
    if (engine === 'postgres') ensurePasswordFile(dataDir);
    // Only the owner may read the file, because a section that the user added may hold a secret, such as a webhook URL.
    writeFileSync(join(dataDir, PARTIAL_FILE), text, { mode: 0o600 });
    renameSync(join(dataDir, PARTIAL_FILE), path);
  };
  return { file, write };
}

/**
 * Deletes the files of earlier demos from a directory, and no other files.
 * @throws SettingError if the directory has another cluster's file
 */
export function resetDemo(dataDir: string): void {
  loadOwnFiles(dataDir).deleteAll(CLUSTER_FILE);
}

/** @throws SettingError if the directory has a cluster file that no demo wrote */
export function checkNoForeignClusterFile(dataDir: string): void {
  readDemoClusterText(dataDir);
}

/** @throws SettingError if the cluster file is invalid, or not a demo's */
export function readDemoClusterFile(dataDir: string): { text: string; file: ClusterFile } | undefined {
  const text = readDemoClusterText(dataDir);
  if (text === undefined) return undefined;
  return { text, file: parseClusterFile(join(dataDir, CLUSTER_FILE), withoutLimits(text)) };
}

/**
 * Removes the `limits` section before validation. A user's limits for tokens or roles become valid only once
 * `--secure` has added the tokens, so `prepareClusterFile` validates them later.
 */
function withoutLimits(text: string): string {
  const document = parseDocument(text);
  return document.errors.length === 0 && document.has('limits') && document.delete('limits') ? String(document) : text;
}

/**
 * Reads the demo's cluster file, and throws if no demo wrote it. The heading is checked as well as the cluster name,
 * because `meridian init demo` produces the same name.
 */
function readDemoClusterText(dataDir: string): string | undefined {
  const path = join(dataDir, CLUSTER_FILE);
  if (!existsSync(path)) return undefined;
  const text = readFileSync(path, 'utf8');
  const cluster = orUndefined(() => parseClusterFile(path, text).cluster) ?? DEMO_CLUSTER_NAME;
  if (cluster !== DEMO_CLUSTER_NAME || !text.includes(HEADING_START)) throw foreignFileError(path);
  return text;
}

/**
 * Determines which files in the directory belong to the demo. Demos up to release 0.9.0 kept no file list, so their
 * files are inferred from the cluster file.
 */
function loadOwnFiles(dataDir: string): DemoFileRegistry {
  checkNoForeignClusterFile(dataDir);
  // An invalid cluster file must not prevent a reset.
  const isListed = DemoFileRegistry.hasListFile(dataDir);
  const file = (isListed ? orUndefined(() => readDemoClusterFile(dataDir)) : readDemoClusterFile(dataDir))?.file;
  if (!file) return new DemoFileRegistry(dataDir);
  const nodes = nodesOf(file).map(({ name }) => name);
  const engine = engineOfNodes(nodesOf(file));
  const inferred = [CLUSTER_FILE, PARTIAL_FILE, ...nodes.flatMap((node) => filesOfNode(node, engine))];
  if (isListed) return new DemoFileRegistry(dataDir, inferred);
  const wasSecure = certificateFiles(nodes.slice(0, 1)).every((name) => existsSync(join(dataDir, name)));
  return new DemoFileRegistry(dataDir, [
    ...inferred,
    SECRET_FILE,
    ...(engine === 'postgres' ? [PASSWORD_FILE] : []),
    ...(wasSecure ? [...certificateFiles(nodes), ...Object.values(TOKEN_FILES)] : []),
  ]);
}

/** The engine of the demo data in a directory. `undefined` if there is no data, or no valid demo cluster file. */
export function detectEngine(dataDir: string): Engine | undefined {
  const file = orUndefined(() => readDemoClusterFile(dataDir))?.file;
  const regions = file ? regionsWithData(file, dataDir) : [];
  return regions.length === 0 ? undefined : engineOfNodes(nodesOf({ regions }));
}

function engineOfNodes(nodes: readonly ClusterNode[]): Engine {
  return nodes.some(({ store }) => store.includes('://')) ? 'postgres' : 'leveldb';
}

/** The regions that have files in the directory. The cluster file may also list regions that never started. */
function regionsWithData({ regions }: ClusterFile, dataDir: string): ClusterFile['regions'] {
  return regions.filter(({ nodes }) => nodes.some(({ name }) => nodeHasFiles(name, dataDir)));
}

/** @throws SettingError for an unknown region */
export function lookUpRegionLocation(region: string): MeasuredRegion {
  const place = findMeasuredRegion(region);
  if (place) return place;
  const names = measuredRegions().map(({ name }) => name);
  throw new SettingError(
    '--regions',
    `unknown region '${region}'${didYouMeanSuffix(region, names) || `; the demo knows ${names.join(', ')}`}`,
  );
}

/** @throws SettingError if the settings are incompatible with the regions that already have data */
function checkOldRegions(oldRegions: ClusterFile['regions'], settings: DemoSettings): void {
  const { places, dataDir, engine, nodesPerRegion } = settings;
  const [first] = oldRegions;
  if (!first) return;
  const oldEngine = engineOfNodes(nodesOf({ regions: oldRegions }));
  if (oldEngine !== engine)
    throw new SettingError(
      dataDir,
      `holds data of the engine ${oldEngine}; use --engine ${oldEngine}, or another --data-dir`,
    );
  const oldCount = initialNodesOf(first).length;
  const old = oldRegions.map(({ name }) => name);
  const mayBeZones = (settings.hasZones || old.length === 1) && oldEngine !== 'postgres';
  const flag = mayBeZones && (oldCount === 2 || oldCount === 3) ? '--zones' : '--nodes-per-region';
  // The advice names the regions, because the default ones would otherwise be added for good.
  if (oldCount !== nodesPerRegion)
    throw new SettingError(
      dataDir,
      `holds data for ${flag} ${oldCount} --regions ${old.join(',')}; use that or another --data-dir, or delete the data with --reset`,
    );
  const regions = places.map(({ name }) => name);
  const removedRegions = old.filter((name) => !regions.includes(name));
  if (removedRegions.length === 0) return;
  const all = [...new Set([...old, ...regions])].join(',');
  throw new SettingError(
    dataDir,
    `holds data of ${removedRegions.join(' and ')} too; use --regions ${all}, or another --data-dir`,
  );
}

/** Whether the directory has files of this node: its store, its database or its log. */
export function nodeHasFiles(node: string, dataDir: string): boolean {
  return readdirSync(dataDir).some((entry) => belongsTo(node, entry));
}

function belongsTo(node: string, entry: string): boolean {
  return entry === node || entry.startsWith(`${node}.`);
}

/**
 * The addresses that must be free: those of the nodes, and those of new databases. The server of an existing database
 * may still run after its demo was killed; `PostgresServer` stops it before it starts a new one.
 */
export function requiredFreeAddresses(nodes: readonly ClusterNode[], { dataDir }: DemoSettings): readonly string[] {
  const databases = nodes.filter((node) => isFirstNodeOfDatabase(node) && !nodeHasFiles(node.name, dataDir));
  return [...nodes.flatMap(({ http, peer }) => [http, peer]), ...databases.map(({ store }) => new URL(store).host)];
}

/** Whether this is the first node of a PostgreSQL store. The database's files are named after this node. */
export function isFirstNodeOfDatabase({ name, store, storeName }: ClusterNode): boolean {
  return store.includes('://') && name === storeName;
}
