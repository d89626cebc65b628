import { resolve } from 'node:path';
import { readSettings } from '../../config/read-settings.ts';
import { SETTINGS } from '../../config/settings.ts';
import type { Dependencies } from '../dependencies.ts';
import { detectEngine } from './plan.ts';
import type { Engine } from './settings.ts';

const DEFAULT_DATA_DIR = SETTINGS.dataDir.defaultText;
/** Per-engine data directories. LevelDB uses its entry only if the default directory holds PostgreSQL data. */
const DATA_DIR_BY_ENGINE = { postgres: '.meridian/postgres', leveldb: '.meridian/leveldb' };
/** A demo with `--zones` has other nodes than the usual one, so the two cannot share their data. */
const ZONES_DATA_DIR = '.meridian/zones';

interface Flags {
  readonly zones?: string;
  readonly dataDir?: string;
  readonly reset?: boolean;
}

/**
 * Chooses the data directory and storage engine of `meridian demo`. `wanted` is the engine that the user specified, and
 * `isGiven` says whether the user specified the directory. The default directory belongs to the engine whose data it
 * holds, or to LevelDB if it holds none. If the user wants the other engine, a per-engine directory is used instead.
 */
export function chooseDataDir(
  wanted: Engine | undefined,
  flags: Flags,
  dependencies: Pick<Dependencies, 'env' | 'workingDirectory'>,
): { dataDir: string; engine: Engine; isGiven: boolean } {
  const given = givenDataDir(flags, dependencies);
  const dataDir = given ?? resolve(dependencies.workingDirectory, flags.zones ? ZONES_DATA_DIR : DEFAULT_DATA_DIR);
  const existingEngine = detectEngine(dataDir);
  const engine = wanted ?? (flags.reset ? undefined : existingEngine) ?? 'leveldb';
  const engineMatchesData = wanted === undefined || wanted === (existingEngine ?? 'leveldb');
  if (given !== undefined || engineMatchesData) return { dataDir, engine, isGiven: given !== undefined };
  return { dataDir: resolve(dependencies.workingDirectory, DATA_DIR_BY_ENGINE[engine]), engine, isGiven: false };
}

/** The directories in which to look for a running demo: the one that the user specified, or else all default ones. */
export function possibleDataDirs(
  flags: Flags,
  dependencies: Pick<Dependencies, 'env' | 'workingDirectory'>,
): readonly string[] {
  const given = givenDataDir(flags, dependencies);
  return given
    ? [given]
    : [DEFAULT_DATA_DIR, ZONES_DATA_DIR, ...Object.values(DATA_DIR_BY_ENGINE)].map((path) =>
        resolve(dependencies.workingDirectory, path),
      );
}

function givenDataDir(flags: Flags, dependencies: Pick<Dependencies, 'env' | 'workingDirectory'>): string | undefined {
  const { dataDir } = readSettings(['dataDir'], {
    flags,
    env: dependencies.env,
    workingDirectory: dependencies.workingDirectory,
  });
  return flags.dataDir === undefined && dataDir === DEFAULT_DATA_DIR
    ? undefined
    : resolve(dependencies.workingDirectory, dataDir);
}
