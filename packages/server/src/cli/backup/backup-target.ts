import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { readClusterFile } from '../../config/cluster-file.ts';
import { SettingError } from '../../config/setting-error.ts';
import { type Backup, type BackupAddress, BackupTargetError } from '../../ports/backup-target.ts';
import type { BackupSource } from '../../restore/read/read-backup.ts';
import { settingsFor } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { secondsOf } from '../input/ttl.ts';

export interface ReadingFlags {
  readonly keyFile?: readonly string[];
  readonly withoutStore?: readonly string[];
  readonly clusterNumber?: string;
  readonly withRetired?: boolean;
  readonly allowMissing?: boolean;
  readonly at?: string;
  /** The path of the cluster file. It is read only if the target is given by its name. */
  readonly cluster?: string;
  readonly json?: boolean;
}

const NAME = /^[a-z0-9][a-z0-9-]*$/;

/** Makes paths absolute, because the nodes have other working folders. */
export function targetText(target: string, { folder: directory }: Dependencies): string {
  return /^[a-z][a-z0-9+.-]*:/i.test(target) || NAME.test(target)
    ? target
    : pathToFileURL(resolve(directory, target)).href;
}

/** A target is given as a URL, as a path, or by the name that it has in the cluster file. */
function addressOf(target: string, flags: ReadingFlags, dependencies: Dependencies): BackupAddress {
  if (!NAME.test(target)) return { url: targetText(target, dependencies) };
  const { cluster } = settingsFor(['cluster'], flags, dependencies);
  const { path, backupTargets } = readClusterFile(resolve(dependencies.folder, cluster));
  const found = backupTargets.find(({ name }) => name === target);
  if (!found) throw new SettingError('TARGET', `${path} has no backup '${target}'; for a directory, write ./${target}`);
  return found;
}

/** Opens a target, with the secret keys of each `--key-file`. @throws CommandFailure with the reason */
export async function openForReading(target: string, flags: ReadingFlags, dependencies: Dependencies): Promise<Backup> {
  const identities = (flags.keyFile ?? []).flatMap((file) => secretKeysIn(resolve(dependencies.folder, file), file));
  return dependencies.openBackup(addressOf(target, flags, dependencies), identities).catch(asFailure);
}

/** Opens a target, to read it as it was at the time of `--at`. @throws CommandFailure with the reason */
export async function openSource(
  given: string,
  scratchDirectory: string,
  flags: ReadingFlags,
  dependencies: Dependencies,
): Promise<BackupSource> {
  const { at, withoutStore: withoutStores, withRetired, allowMissing: allowsMissing } = flags;
  const nowMs = Date.now();
  const atMs = at === undefined ? undefined : parseRestorePoint(at, nowMs);
  if (flags.clusterNumber !== undefined && !/^[1-9]\d{0,8}$/.test(flags.clusterNumber))
    throw new SettingError('cluster-number', 'expected a number that "meridian backup list" shows, such as 2');
  const clusterNumber = flags.clusterNumber === undefined ? undefined : Number(flags.clusterNumber);
  const backup = await openForReading(given, flags, dependencies);
  return { backup, nowMs, atMs, clusterNumber, withoutStores, withRetired, allowsMissing, scratchDirectory };
}

/** Gives an error of a target its exit code. Its message is already written for the operator. */
export function asFailure(error: unknown): never {
  if (!(error instanceof BackupTargetError)) throw error;
  throw new CommandFailure(error.problem === 'NOT_FOUND' ? EXIT.notFound : EXIT.failed, error.message);
}

/** Files of the program `age-keygen` have comments above the key. */
function secretKeysIn(path: string, given: string): readonly string[] {
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (error) {
    throw new SettingError('key-file', `${given} cannot be read (${(error as NodeJS.ErrnoException).code})`);
  }
  const keys = text.match(/^\uFEFF?AGE-SECRET-KEY-\S+/gm)?.map((key) => key.trim());
  if (!keys) throw new SettingError('key-file', `${given} has no secret key (AGE-SECRET-KEY-...)`);
  return keys;
}

/** A time of day with its zone. Without one, `Date.parse` would take that of this machine. A date alone is in UTC. */
const WITH_ZONE = /^\d{4}-\d\d-\d\d$|:\d\d(?:\.\d+)? ?(?:Z|UTC|GMT|[+-]\d\d)/i;
/** Printed times are rounded up, and the clocks of two machines differ a little. */
const AHEAD_MS_MAX = 5_000;

/** Whether `--at` names the same moment whenever the command runs. */
export const isFixedTime = (at: string | undefined): boolean => at !== undefined && WITH_ZONE.test(at);

/** The time that `--at` names. */
function parseRestorePoint(at: string, nowMs: number): number {
  const secondsAgo = /[smhd]$/.test(at) ? secondsOf(at) : undefined;
  if (secondsAgo) return nowMs - 1_000 * secondsAgo;
  const timeMs = WITH_ZONE.test(at) ? Date.parse(at) : Number.NaN;
  if (Number.isNaN(timeMs))
    throw new SettingError('at', 'expected a time with its zone, such as 2026-12-24T18:30:00Z, or an age, such as 15m');
  if (timeMs > nowMs + AHEAD_MS_MAX)
    throw new SettingError('at', `${secondText(timeMs)} is in the future; leave out --at for the latest backup`);
  return timeMs;
}

/** Writes a time as `2026-12-24 18:30:05 UTC`. It is rounded up, so that `--at` with this text includes the moment. */
export function secondText(timeMs: number): string {
  return `${new Date(1_000 * Math.ceil(timeMs / 1_000)).toISOString().slice(0, 19).replace('T', ' ')} UTC`;
}
