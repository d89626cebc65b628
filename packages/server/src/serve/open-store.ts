import { readFileSync } from 'node:fs';
import type { ConnectionOptions } from 'node:tls';
import type { StoreName } from '@meridian/core/base/ids';
import type { DatabaseUser } from '../adapters/postgres/presence.ts';
import type { ClusterNode } from '../config/cluster-file.ts';
import type { RedisSettings } from '../config/redis-url.ts';
import { SettingError } from '../config/setting-error.ts';
import type { NodeSettings } from '../config/settings.ts';
import { parseStoreLocation } from '../config/store-location.ts';
import type { AdapterMetric } from '../ports/adapter-metric.ts';
import type { Clock } from '../ports/clock.ts';
import type { Log } from '../ports/log.ts';
import type { CacheReads } from '../ports/machine.ts';
import type { Random } from '../ports/random.ts';
import type { Store } from '../ports/store.ts';

interface System {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** How the node identifies itself in a database. */
  readonly databaseUser?: DatabaseUser;
  /** Called if the directory of an embedded store is replaced or deleted. */
  readonly onReplaced?: ((reason: string) => void) | undefined;
}

export interface OpenedStore {
  readonly store: Store;
  readonly engine: 'leveldb' | 'postgres';
  /** The metrics of the store's adapters. */
  readonly storeMetrics: readonly AdapterMetric[];
  readonly cacheProblem?: () => string | undefined;
  /** Counted since startup. */
  readonly cacheReads?: () => CacheReads;
}

type CacheSettings = RedisSettings & { readonly tls: ConnectionOptions };

/**
 * Opens the store that the cluster file names for this node: LevelDB in a directory, or PostgreSQL,
 * which may have a Redis cache in front. Each engine is loaded only if it is used.
 */
export async function openStore(
  node: ClusterNode,
  hasOtherStores: boolean,
  settings: NodeSettings,
  system: System,
  regionsSharingCache: readonly string[] = [],
): Promise<OpenedStore> {
  const onError = (error: unknown): void =>
    system.log.error(
      { event: 'store.failed', reason: (error as Error).message },
      "the storage engine reported an error; check the store's disk or database",
    );
  if (parseStoreLocation(node.store)?.kind !== 'postgres')
    return openEmbedded(node, hasOtherStores, settings, system, onError);
  // Read the cache's settings first, so that nothing is open yet if they are invalid.
  const cache = node.cache === undefined ? undefined : await readCacheSettings(node.cache);
  const opened = await openPostgres(node, system, onError);
  return cache ? addCache(opened, cache, system, regionsSharingCache) : opened;
}

async function openEmbedded(
  node: ClusterNode,
  hasOtherStores: boolean,
  { diskReserveBytes: reserveBytes }: NodeSettings,
  { random, log, onReplaced }: System,
  onError: (error: unknown) => void,
): Promise<OpenedStore> {
  const { openEmbeddedStore } = await import('../adapters/leveldb/open-store.ts');
  const storeName = node.storeName as StoreName;
  const store = await openEmbeddedStore({
    path: node.store,
    storeName,
    random,
    reserveBytes,
    onError,
    onReplaced,
    hasOtherStores,
    onSalvaging: (reason) =>
      log.error(
        { event: 'store.salvaging', reason },
        'store files are corrupt; copying the intact rows to a new store',
      ),
    onSalvaged: (replaced) =>
      log.warn(
        { event: 'store.salvaged', ...replaced },
        'the store continues with its intact rows; remove the directory with the corrupt files after the repair',
      ),
    onProgress: progressReporter('rows', (progress) =>
      log.info({ event: 'upgrade.migrating', ...progress }, 'migrating the rows from an earlier release'),
    ),
    onInspecting: progressReporter('bytes', (progress) =>
      log.info({ event: 'upgrade.checking', ...progress }, 'checking the rows from an earlier release'),
    ),
    onRepaired: (faults, records) => {
      const details = { records, wrongRows: faults.outdatedRows + faults.returnedRows, ...faults };
      if (details.wrongRows + faults.strayIndexEntries === 0)
        log.info(
          { event: 'upgrade.check_passed', ...details },
          'the check of the rows from an earlier release found no errors',
        );
      else
        log.warn(
          { event: 'upgrade.rows_repaired', ...details },
          'repaired incorrect rows or index entries from an earlier release',
        );
    },
    onMovedAside: (directory) =>
      log.warn(
        { event: 'upgrade.data_set_aside', folder: directory },
        'an earlier release wrote to this store after a rollback, and the store continues from that state; data from before the rollback was moved aside, and other regions replicate it again',
      ),
  });
  return { store, engine: 'leveldb', storeMetrics: [] };
}

const REPORT_MS = 2_000;

/** The first start after an upgrade takes a while, so its progress is logged. */
function progressReporter(
  unit: 'rows' | 'bytes',
  report: (progress: object) => void,
): (done: number, total: number) => void {
  let reportedAtMs = performance.now();
  return (done, total) => {
    if (performance.now() - reportedAtMs < REPORT_MS) return;
    reportedAtMs = performance.now();
    const percent = Math.floor((100 * done) / Math.max(done, total));
    report({ percent, [`${unit}Done`]: done, [`${unit}InAll`]: total });
  };
}

async function openPostgres(
  node: ClusterNode,
  system: System,
  onError: (error: unknown) => void,
): Promise<OpenedStore> {
  const [{ openPostgresDatabase }, { postgresMetrics }, { SharedStore }, { parsePostgresUrl }] = await Promise.all([
    import('../adapters/postgres/postgres-database.ts'),
    import('../adapters/postgres/metrics.ts'),
    import('../adapters/shared-store/shared-store.ts'),
    import('../config/postgres-url.ts'),
  ]);
  const storeName = node.storeName as StoreName;
  const settings = parsePostgresUrl(node.store, process.env);
  const database = await openPostgresDatabase({ settings, storeName, ...system });
  const store = new SharedStore({ database, storeName, ...system, onError });
  return { store, engine: 'postgres', storeMetrics: postgresMetrics(database.counters) };
}

/** @throws SettingError if the password file or a certificate cannot be read */
async function readCacheSettings(url: string): Promise<CacheSettings> {
  const [{ parseRedisUrl }, { readTlsFiles }] = await Promise.all([
    import('../config/redis-url.ts'),
    import('../adapters/system/tls-files.ts'),
  ]);
  const settings = parseRedisUrl(url);
  const { passwordFile } = settings;
  let tls: ConnectionOptions;
  try {
    tls = readTlsFiles(settings);
  } catch (error) {
    throw new SettingError('cache', (error as Error).message);
  }
  if (passwordFile === undefined) return { ...settings, tls };
  try {
    return { ...settings, tls, password: readFileSync(passwordFile, 'utf8').trim() };
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new SettingError('cache', `the password file ${passwordFile} cannot be read (${code})`);
  }
}

/** Does not wait for the cache: a node starts even while its cache is unreachable. */
async function addCache(
  opened: OpenedStore,
  settings: CacheSettings,
  system: System,
  sharedWith: readonly string[],
): Promise<OpenedStore> {
  const [{ CachedStore }, { cacheMetrics, cacheReadsOf }, { RedisCache }] = await Promise.all([
    import('../adapters/cache/cached-store.ts'),
    import('../adapters/cache/metrics.ts'),
    import('../adapters/redis/redis-cache.ts'),
  ]);
  const cache = new RedisCache({ ...settings, ...system });
  const store = new CachedStore({ ...settings, ...system, store: opened.store, cache, sharedWith });
  return {
    ...opened,
    store,
    cacheProblem: () => store.cacheProblem,
    cacheReads: () => cacheReadsOf(store.cacheMetrics),
    storeMetrics: [...opened.storeMetrics, ...cacheMetrics(() => store.cacheMetrics)],
  };
}
