// The entry file of kv/: builds the stages of a client's read, write, update and listing, and connects them.

import type { Sequence } from '@meridian/core/base/ids';
import type { Meter } from '../../ports/meter.ts';
import type { Random } from '../../ports/random.ts';
import type { CallHandlers } from '../cluster/handlers.ts';
import type { Eventual } from '../eventual/eventual.ts';
import type { Gc } from '../gc/gc.ts';
import type { CatalogMonitor } from '../namespaces/catalog-monitor.ts';
import type { Namespaces } from '../namespaces/namespaces.ts';
import { KeyLocks } from '../runtime/key-locks.ts';
import type { NodeContext } from '../store/context.ts';
import type { Strong } from '../strong/strong.ts';
import { Demand } from './demand.ts';
import { KeyValues } from './key-values.ts';
import { Listing } from './listing/listing.ts';
import { OperationRecorder } from './operation-records.ts';
import { CommitPreparer } from './preparer.ts';
import { QuotaCheck } from './quota-check.ts';
import { Reads } from './read.ts';
import { RecentWrites } from './recent-writes.ts';
import { SettledWrites } from './settled-writes.ts';
import { SeveralKeys } from './several-keys.ts';
import { ShortStoreIds } from './short-store-ids.ts';
import { SlowRequests } from './slow-requests.ts';
import { StrongKeyValues } from './strong-key-values.ts';
import { StrongTransactions } from './strong-transactions.ts';
import { Tokens } from './tokens.ts';
import { Transactions } from './transactions.ts';
import { Updates } from './update.ts';
import { Writes } from './write.ts';

type Dependencies = Pick<
  NodeContext,
  // The store, and the state that tracks which data it may be missing.
  | ('store' | 'localStore' | 'valueCompressor' | 'waitUntilWritable' | 'quotas')
  | ('appliedSequences' | 'bootstrap' | 'catchUp' | 'incompleteStores' | 'losses' | 'lostKeys' | 'status')
  // The cluster.
  | ('self' | 'catalog' | 'placement' | 'peers' | 'calls' | 'upgrade')
  // The process.
  | ('clock' | 'clusterClock' | 'sleeps' | 'lifecycle' | 'cacheLimits' | 'shedding' | 'seal' | 'hashes' | 'metrics')
>;

interface Collaborators {
  /** `deciderReads` reads a key at the replica that runs its read-modify-writes in this region. */
  readonly eventual: Pick<Eventual, 'recordReads' | 'deciderReads' | 'recordWrites'>;
  /**
   * `changes` are Paxos writes. `relaxedReads` may be stale. `visibleRegister` interprets this store's rows of strong
   * keys.
   */
  readonly strong: Pick<
    Strong,
    'requests' | 'changes' | 'transactions' | 'relaxedReads' | 'optimisticReads' | 'hotKeys' | 'visibleRegister'
  >;
  readonly namespaces: Namespaces;
  readonly catalogMonitor: CatalogMonitor;
  readonly throttle: Gc['throttle'];
  /** Returns the sequence up to which all other stores have acknowledged this store's writes. */
  readonly deliveredTo: () => Sequence;
  readonly random: Random;
  readonly meter: Meter | undefined;
}

export interface Kv {
  readonly keyValues: KeyValues;
  /** Atomic operations on several keys, in both modes. */
  readonly severalKeys: SeveralKeys;
  readonly transactions: Transactions;
  readonly listing: Listing;
  /** Signs and verifies contexts and session tokens. */
  readonly tokens: Tokens;
  readonly slowRequests: SlowRequests;
  /** The client load on this node: operation counts per namespace, and the hottest keys. */
  readonly demand: Demand;
  readonly quotaCheck: QuotaCheck;
  readonly strongKeyValues: StrongKeyValues;
  readonly calls: CallHandlers<'scan' | 'scanBack'>;
}

export function buildKv(context: Dependencies, collaborators: Collaborators): Kv {
  const { namespaces, catalogMonitor, throttle, random } = collaborators;
  const { recordReads, deciderReads, recordWrites } = collaborators.eventual;
  const {
    requests: registerRequests,
    transactions,
    relaxedReads,
    optimisticReads,
    hotKeys,
    visibleRegister,
  } = collaborators.strong;
  const tokens = new Tokens(context.seal, new ShortStoreIds(context), context.cacheLimits);
  const strong = new StrongKeyValues(context, collaborators.strong, tokens);
  const quotaCheck = new QuotaCheck(context, recordReads, relaxedReads);
  const slowRequests = new SlowRequests(context.clock);
  const demand = new Demand(context);
  const operationRecords = new OperationRecorder(context, collaborators.meter, slowRequests, demand);
  const reads = new Reads(context, {
    namespaces,
    recordReads,
    deciderReads,
    strong,
    tokens,
    operationRecords,
  });
  const writes = new Writes(context, {
    throttle,
    catalogMonitor,
    namespaces,
    preparer: new CommitPreparer(context, tokens, quotaCheck),
    reads,
    recordWrites,
    // Tracks the writes that have reached every store, so that stored session tokens can omit them.
    settledWrites: new SettledWrites(context, collaborators.deliveredTo),
    strong,
    strongTransactions: new StrongTransactions(context, strong, transactions, optimisticReads),
    tokens,
    operationRecords,
  });
  const locks = new KeyLocks(context.clock);
  const updates = new Updates(context, {
    namespaces,
    reads,
    writes,
    locks,
    registerRequests,
    hotKeys,
    deciderReads,
    quotaCheck,
    random,
  });
  const keyValues = new KeyValues({ reads, writes, updates, locks, recent: new RecentWrites(context.clock) });
  const listing = new Listing(context, {
    namespaces,
    keyValues,
    view: visibleRegister,
    tokens,
    operations: operationRecords,
  });
  return {
    keyValues,
    severalKeys: new SeveralKeys(context, { namespaces, reads, writes, updates, locks }),
    transactions: new Transactions(writes),
    listing,
    tokens,
    slowRequests,
    demand,
    quotaCheck,
    strongKeyValues: strong,
    calls: {
      scan: (call, _from, _request, deadline) => listing.handleScanCall(call, deadline),
      scanBack: (call, _from, _request, deadline) => listing.handleReverseScanCall(call, deadline),
    },
  };
}
