// Validates the cluster file's `backup` section. A target is a directory or bucket that receives a continuous backup.

import { resolve } from 'node:path';
import { parseDurationMs } from '@meridian/core/base/duration';
import type { ClusterDocument } from './cluster-schema.ts';
import type { ConfigErrorFactory } from './setting-error.ts';

type RawBackupTarget = NonNullable<NonNullable<ClusterDocument['backup']>['targets']>[number];

/** A target of the continuous backup, from the cluster file. */
export interface ClusterBackupTarget extends Omit<RawBackupTarget, 'keep' | 'every'> {
  /** The retention period: how far back a restore must be possible. */
  readonly keepMs: number;
  /** The interval between incremental backups. */
  readonly everyMs: number;
}

const URL_PATTERN = /^(?:\/|file:\/\/\/|s3:\/\/[^@]+$)/i;
const DEFAULT_RETENTION = '35d';
const DEFAULT_INTERVAL = '10s';
const DURATION_MS_MIN = 1_000;

/**
 * Fills in defaults: a target without a public key gets the first key of the others. Throws the error that `errorAt`
 * returns for a duplicate name, an unknown region or an invalid time.
 */
export function parseBackupTargets(
  targets: readonly RawBackupTarget[],
  regions: readonly string[],
  directory: string,
  errorAt: ConfigErrorFactory,
): readonly ClusterBackupTarget[] {
  const publicKey = targets.find((target) => target.publicKey !== undefined)?.publicKey;
  return targets.map(({ keep = DEFAULT_RETENTION, every = DEFAULT_INTERVAL, ...target }, at) => {
    const where = `backup.targets[${at}]`;
    if (targets.findIndex(({ name }) => name === target.name) < at)
      throw errorAt(`${where}.name`, `another target is called ${target.name}: choose another name`);
    checkUrl(target.url, `${where}.url`, errorAt);
    if (target.region !== undefined && !regions.includes(target.region))
      throw errorAt(`${where}.region`, `there is no region ${target.region}`);
    const { credentials, credentialsFile, credentialsCommand } = target;
    if (credentials && (credentialsFile ?? credentialsCommand) !== undefined)
      throw errorAt(
        `${where}.credentials`,
        'set credentials in one way only: leave out credentialsFile and credentialsCommand, or remove this field',
      );
    return {
      ...(publicKey === undefined ? {} : { publicKey }),
      ...target,
      ...(credentialsFile === undefined ? {} : { credentialsFile: resolve(directory, credentialsFile) }),
      keepMs: durationMs(keep, `${where}.keep`, errorAt),
      everyMs: durationMs(every, `${where}.every`, errorAt),
    };
  });
}

/**
 * Validates `backup.places`, the locations under which clients may start other backups. Throws the error that
 * `errorAt` returns for a location that is neither a directory nor a bucket.
 */
export function validateBackupLocations(places: readonly string[], errorAt: ConfigErrorFactory): readonly string[] {
  for (const [at, url] of places.entries()) checkUrl(url, `backup.places[${at}]`, errorAt);
  return places;
}

/** The error omits the URL, which may contain a secret. */
function checkUrl(url: string, where: string, errorAt: ConfigErrorFactory): void {
  if (!URL_PATTERN.test(url))
    throw errorAt(where, 'expected file:///backups or s3://bucket/prefix, without credentials');
}

function durationMs(text: string, where: string, errorAt: ConfigErrorFactory): number {
  const ms = parseDurationMs(text);
  if (ms !== undefined && ms >= DURATION_MS_MIN) return ms;
  throw errorAt(
    where,
    `expected a time of at least 1s with its unit, such as 10s or 35d, found ${JSON.stringify(text)}`,
  );
}
