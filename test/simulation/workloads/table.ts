import type { SeededRandom } from '../ports/seeded-random.ts';
import type { Run, Spec, Workload } from '../runner/parts.ts';
import { AvailabilityWorkload } from './availability/workload.ts';
import { BoundedReadWorkload } from './bounded-reads.ts';
import { BurstWorkload } from './bursts.ts';
import { ClientAvailabilityWorkload } from './client/availability.ts';
import { ClientWorkload } from './client/workload.ts';
import { KeyValueWorkload } from './key-values/workload.ts';
import { LargeValueWorkload } from './large-values.ts';
import { LostRowsWorkload } from './lost-rows.ts';
import { MixedWorkload } from './mixed/workload.ts';
import { OneServerWorkload } from './one-server/workload.ts';
import { OwnWritesWorkload } from './own-writes.ts';
import { RaceWorkload } from './races.ts';
import { StepWorkload } from './steps/workload.ts';
import { TransactionWorkload } from './transactions/workload.ts';
import { WatchAllWorkload, WatchWorkload } from './watch/workload.ts';

/** These share their namespaces, and an oracle that knows every write. It takes the clocks to be equal until one jumps. */
const OF_KEY_VALUES = {
  create: (run: Run, random: SeededRandom) => new KeyValueWorkload(run, random),
  faultsMs: 16_000,
  excludes: ['skewed-clocks'],
};

const OF_TRANSACTIONS = {
  create: (run: Run, random: SeededRandom) => new TransactionWorkload(run, random),
  faultsMs: 30_000,
  restMs: 3_000,
  needs: ['wide-windows'],
  // Its oracle has to know when each value expires. Clocks that jump are not excluded.
  excludes: ['skewed-clocks'],
};

const OF_WATCH = {
  create: (run: Run, random: SeededRandom) => new WatchWorkload(run, random),
  faultsMs: 40_000,
  restMs: 8_000,
  needs: ['wide-windows'],
};

export const WORKLOADS: Readonly<Record<string, Spec<Workload>>> = {
  eventual: {
    ...OF_KEY_VALUES,
    about: 'puts, deletes and updates of a few eventual keys, and bursts of many',
    share: 0.12,
  },
  sessions: { ...OF_KEY_VALUES, about: 'sessions that move from node to node', share: 0.1 },
  expiry: { ...OF_KEY_VALUES, about: 'keys that are deleted, expire, or are kept alive', share: 0.12 },
  registers: { ...OF_KEY_VALUES, about: 'strong reads, writes and conditions', share: 0.15 },
  'hot-key': { ...OF_KEY_VALUES, about: 'ten clients that use one key at level strong', share: 0.07 },
  counters: { ...OF_KEY_VALUES, about: 'increments of a few counters', share: 0.05 },
  races: {
    about: 'several clients that update one key at once, in each way that the API offers',
    create: (run, random) => new RaceWorkload(run, random),
    share: 0.08,
    faultsMs: 12_000,
    restMs: 2_000,
    needs: ['wide-windows'],
  },
  'large-values': {
    about: 'large values on thin links, beside small writes',
    create: (run, random) => new LargeValueWorkload(run, random),
    share: 0.06,
    faultsMs: 14_000,
    restMs: 3_000,
    needs: ['wide-windows'],
  },
  mixed: {
    about: 'all calls of the service and all commands of Redis on the same keys',
    create: (run, random) => new MixedWorkload(run, random),
    share: 0.12,
    faultsMs: 22_000,
    restMs: 2_000,
    needs: ['wide-windows'],
    // Its oracle has to know when each value ends, and models only the rules of this release.
    excludes: ['skewed-clocks', 'upgrade'],
  },
  transactions: { ...OF_TRANSACTIONS, about: 'transactions and single requests on the same keys', share: 0.1 },
  'strong-steps': { ...OF_TRANSACTIONS, about: 'the same, with MULTI, WATCH and updates of several keys', share: 0.04 },
  'eventual-steps': {
    about: 'racing steps on several eventual keys, and pipelines in both modes',
    create: (run, random) => new StepWorkload(run, random),
    share: 0.1,
    faultsMs: 4_500,
    // A step may be acknowledged by one store alone, and is rightly lost with its disk, which layout changes also lose.
    // Through narrow windows, a retired store would not copy the thousands of rows in the time that a run allows.
    excludes: ['layout-changes', 'lost-disks', 'damaged-disks', 'retirements'],
  },
  watch: { ...OF_WATCH, about: 'six watchers that move between nodes, and reads that wait', share: 0.1 },
  'watch-watermarks': {
    ...OF_WATCH,
    about: 'the same, while a store cannot record that its value was chosen',
    share: 0.02,
    onlyWith: [],
    excludes: ['two-stores', 'shared-store', 'five-regions', 'two-regions', 'one-region'],
  },
  'bounded-reads': {
    about: 'reads and listings with `max-staleness`, and the staleness that receipts state',
    create: (run, random) => new BoundedReadWorkload(run, random),
    share: 0.1,
    round: 3,
    faultsMs: 30_000,
    restMs: 8_000,
    needs: ['wide-windows'],
    // No staleness bound covers a write that was lost with the only disk that had it, or is only on a retired store.
    excludes: ['lost-disks', 'retirements'],
  },
  client: {
    about: 'the real client and HTTP server, with requests that are lost, delayed and repeated',
    create: (run, random) => new ClientWorkload(run, random),
    share: 0.2,
    round: 3,
    faultsMs: 16_000,
    restMs: 3_000,
    needs: ['wide-windows'],
  },
  'client-availability': {
    about: 'the real client must get each result: without faults, when a connection breaks, and when a node is lost',
    create: (run, random) => new ClientAvailabilityWorkload(run, random),
    share: 0,
    faultsMs: 4_000,
    needs: ['wide-windows'],
    onlyWith: [],
    // A majority must be left without any one node.
    excludes: ['two-regions'],
  },
  availability: {
    about: 'busy sessions and watchers must go on through graceful restarts, and soon after a crash',
    create: (run, random) => new AvailabilityWorkload(run, random),
    share: 0,
    faultsMs: 4_000,
    needs: ['wide-windows'],
    onlyWith: [],
    // It restarts the nodes of one region without a pause, and a crash must take a store with it.
    excludes: ['one-region', 'two-regions', 'shared-store'],
  },
  'own-writes': {
    about: 'users of a region with three replicas find their writes at any of its nodes',
    create: (run, random) => new OwnWritesWorkload(run, random),
    share: 0,
    faultsMs: 8_000,
    needs: ['wide-windows', 'one-region'],
    onlyWith: [],
  },
  'one-server': {
    about: 'calls of the client and of Redis race for a key at all nodes of a region, which must act as one server',
    create: (run, random) => new OneServerWorkload(run, random),
    share: 0,
    faultsMs: 12_000,
    needs: ['wide-windows', 'one-region'],
    onlyWith: [],
  },
  bursts: {
    about: 'bursts of MULTI, scripts and updates on the same strong keys, which share commits',
    create: (run, random) => new BurstWorkload(run, random),
    share: 0.08,
    round: 4,
    faultsMs: 16_000,
    restMs: 3_000,
    needs: ['wide-windows'],
  },
  'lost-rows': {
    about: 'a store silently loses rows and is refilled, beside the workloads that the seed draws',
    create: (run, random) => new LostRowsWorkload(run, random),
    share: 0,
    faultsMs: 16_000,
    restMs: 3_000,
    // Its check is that every other store keeps its rows, which these faults rightly take away. Some pairs also lose keys
    // before the loss is detected ("Lost rows" in docs/reference/merge-edge-cases.md). For the time after that, see
    // scenarios/last-good-copy.ts and scenarios/incomplete-moves.ts.
    excludes: ['lost-disks', 'retirements', 'layout-changes', 'namespace-moves'],
  },
  'watch-all': {
    about: 'two watchers of the namespaces of the other workloads',
    create: (run, random) => new WatchAllWorkload(run, random),
    share: 0.25,
  },
};
