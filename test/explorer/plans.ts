// Random seeds rarely find a race that needs ten events in one order. So these searches visit every state that one or two requests can
// reach, and print a shortest history that is not linearizable. A search that does not finish fails. To run one: `npx vitest run
// test/explorer -t two-offers`.
//
// The searches of one register run the core's proposer, acceptor, merging and rules of removal. They omit expiry, layouts, idempotency
// keys, shared stores, duplicates, prepares and rows that arrive late, two removals at once, and a lost disk during a removal. Those named
// `home-…` add read leases, with the production code that decides when a row may be read locally.
//
// The searches of transactions run the node's coordinator, decisions, snapshots, reads and resolver. They omit several replicas for a key,
// offers, conditions, second attempts, and rules 9 to 11 of docs/internals/transactions.md. Of two transactions, at most one resolves its
// markers.
//
// The explorer has its own code for sending, storing and retrying, and for the beginning and end of a lease. The simulator checks the
// node's code for these, and whatever is omitted here.

import { LeaseModel, type LeasePlan } from './lease-model.ts';
import { RegisterModel } from './register-model.ts';
import { type Result, search } from './search.ts';
import { TransactionModel, type TransactionPlan } from './transaction-model.ts';

type Plans = Readonly<Record<string, LeasePlan | TransactionPlan>>;

const IN_STEP = [100, 100, 100] as const;
const NEW = ['nothing', 'nothing', 'nothing'] as const;
const MISSED_DELETE = ['deleted', 'deleted', 100] as const;
const BOTH = { actions: { x: 1, y: 1 } };
const RECORDED = { actions: { x: 1, record: 1 } };
const ALL = ['a', 'b', 'c'];
const OFFER = { action: 1, at: 'a', offers: true } as const;
const RIVAL_OFFER = { action: 10, at: 'c', offers: true } as const;
const DELETE = { action: 'delete', at: 'a', offers: true } as const;
const READ = { action: 'read', at: 'c' } as const;
const WRITE = { action: 10, at: 'c' } as const;
const leased = (held: LeasePlan['disks'][number]) => ({ disks: [held, held, held], leases: 'right' }) as const;
const AT_HOME = leased('100 by a');
export const HOME_AND_LOST_DISK = { ...AT_HOME, requests: [WRITE], losesDisk: true };

/** What CI searches. */
export const QUICK_PLANS: Plans = {
  'read-after-missed-delete': { disks: MISSED_DELETE, requests: [READ], removers: ALL },
  'offer-after-missed-delete': { disks: MISSED_DELETE, requests: [RIVAL_OFFER], removers: ['a'] },
  'write-and-read': { disks: NEW, requests: [{ action: 1, at: 'a' }, READ] },
  'two-offers': { disks: NEW, requests: [OFFER, RIVAL_OFFER] },
  'offer-without-change': { disks: [100, 100, 'nothing'], requests: [{ ...DELETE, at: 'c' }] },
  retry: { disks: IN_STEP, requests: [{ ...OFFER, attempts: 2 }] },
  'lost-disk': { disks: IN_STEP, requests: [{ action: 1, at: 'a' }], losesDisk: true },
  'home-and-write': { ...AT_HOME, requests: [WRITE] },
  'home-and-offer': { ...AT_HOME, requests: [{ ...OFFER, at: 'b' }] },
  'home-and-intent': { ...leased("100 by a, with another's intent"), requests: [WRITE] },
  'home-and-removal': { ...leased('deleted by a'), requests: [RIVAL_OFFER], removers: ['b', 'c'] },
  'home-and-lost-disk': HOME_AND_LOST_DISK,
  'home-moves': { ...leased(100), requests: [OFFER, RIVAL_OFFER] },
  'late-intent': { transactions: [BOTH], timeouts: 1 },
  'late-record': { transactions: [{ actions: { x: 1, y: 1, record: 1 } }], timeouts: 1 },
  'record-and-read': { transactions: [RECORDED, { actions: { record: 'read' } }], timeouts: 1 },
  'transaction-and-read': { transactions: [BOTH, { actions: { x: 'read' } }], timeouts: 1 },
  'transaction-and-snapshot': { transactions: [BOTH, { actions: { x: 'read', y: 'read' } }], timeouts: 0 },
  'two-transactions': {
    transactions: [
      { ...BOTH, leavesMarkers: true },
      { actions: { x: 10, y: 10 }, leavesMarkers: true },
    ],
    timeouts: 0,
  },
};

/** What `make test-release` searches besides. */
export const LONG_PLANS: Plans = {
  'four-replicas': { disks: [...MISSED_DELETE, 'deleted'], requests: [{ action: 1, at: 'c' }], removers: ['a', 'b'] },
  'offer-while-all-remove': { disks: MISSED_DELETE, requests: [RIVAL_OFFER], removers: ALL },
  'read-again-after-missed-delete': { disks: MISSED_DELETE, requests: [{ ...READ, attempts: 2 }], removers: ['a'] },
  'two-writes': {
    disks: IN_STEP,
    requests: [
      { action: 1, at: 'a' },
      { action: 10, at: 'c' },
    ],
  },
  'delete-and-read': { disks: IN_STEP, requests: [DELETE, READ], removers: ['a'] },
  'delete-and-offer': { disks: IN_STEP, requests: [DELETE, RIVAL_OFFER], removers: ['a'] },
  'cached-ballot': { disks: IN_STEP, requests: [OFFER, { ...OFFER, action: 2 }] },
  'two-offers-and-lost-disk': { disks: IN_STEP, requests: [OFFER, RIVAL_OFFER], losesDisk: true },
  'home-and-two-writes': { ...AT_HOME, requests: [{ action: 1, at: 'a' }, WRITE] },
  'home-and-write-back': { ...AT_HOME, requests: [{ action: 1, at: 'b' }, READ] },
  'home-and-cached-ballot': { ...AT_HOME, requests: [RIVAL_OFFER, { ...RIVAL_OFFER, action: 1 }] },
  'home-deletes': { ...AT_HOME, requests: [DELETE], removers: ['b', 'c'] },
  'transaction-and-write': { transactions: [BOTH, { actions: { x: 10 } }], timeouts: 0 },
  'late-intent-and-write': { transactions: [{ ...BOTH, leavesMarkers: true }, { actions: { x: 10 } }], timeouts: 1 },
  'record-and-write': { transactions: [RECORDED, { actions: { x: 10 } }], timeouts: 0 },
  'record-and-rival': {
    transactions: [RECORDED, { actions: { x: 10, record: 10 }, leavesMarkers: true }],
    timeouts: 0,
  },
  'write-skew': {
    transactions: [
      { actions: { x: 'read', y: 1 }, leavesMarkers: true },
      { actions: { x: 10, y: 'read' }, leavesMarkers: true },
    ],
    timeouts: 0,
  },
};

/** This many states fit into Node's usual heap. */
const STATES_MAX = 5_000_000;

export function explore(name: string, statesMax = STATES_MAX): Promise<Result> {
  const plan = QUICK_PLANS[name] ?? LONG_PLANS[name];
  if (!plan) throw new Error(`There is no plan called ${name}.`);
  if (!('disks' in plan)) return search(new TransactionModel(plan), statesMax);
  return search(plan.leases ? new LeaseModel(plan) : new RegisterModel(plan), statesMax);
}
