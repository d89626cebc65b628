import type { RecordKey } from '@meridian/core/base/ids';
import { statusWith } from '@meridian/core/cluster/node-status.testing';
import { majorityQuorum } from '@meridian/core/cluster/placement/quorum';
import { EMPTY_REGISTER, type Proposal } from '@meridian/core/consensus/paxos/register';
import { ballot, MEMBERS, proposal, state, value } from '@meridian/core/consensus/paxos/register.testing';
import { expect, it } from 'vitest';
import type { Deadline } from '../../../runtime/deadline.ts';
import { CACHE_LIMITS } from '../../../runtime/limits.ts';
import { ConfirmedKeys } from './confirmed-keys.ts';
import { LeasedReads } from './leased-reads.ts';

const KEY = 'shop.1\0key' as RecordKey;
const LEASE_OF_B = { grantor: 'b', scope: 'all' as string | string[] };
const rowWith = (chosen: Proposal) => state(chosen.ballot, chosen, chosen);
const expiringAt = (expiresAtMs: number) => rowWith({ ballot: ballot(3), value: value(3, { expiresAtMs }) });

it.each([
  ['nothing has changed', true, {}],
  ['its row has a later chosen value', true, { row: expiringAt(101) }],
  ['that value may have expired', false, { row: expiringAt(100) }],
  ['its row has an undecided value', false, { row: state(ballot(3), proposal(3), proposal(2)) }],
  ['its row is older than what the majority had', false, { row: rowWith(proposal(1)) }],
  ['it has no row', false, { row: EMPTY_REGISTER }],
  ['its lease has had a gap', false, { lease: { ...LEASE_OF_B } }],
  ['its lease covers the writer', true, { scope: ['p'] }],
  ['its lease covers only other writers', false, { scope: ['a'] }],
  ['the layout is changing', false, { isChanging: true }],
  ['it may lack data', false, { isBootstrapped: false }],
])('after a read from a majority, a store serves reads alone if %s: %s', async (_if, isByLease, changes) => {
  const facts = { row: rowWith(proposal(2)), lease: { ...LEASE_OF_B }, isChanging: false, isBootstrapped: true };
  const context = {
    self: { store: 'a' },
    store: {},
    metrics: {},
    incompleteStores: { includesThisStore: false },
    cacheLimits: CACHE_LIMITS,
    clusterClock: { wallMs: () => 100 },
    status: statusWith(() => ({ isBootstrapped: facts.isBootstrapped })),
    catalog: { layout: facts, replicas: () => [], quorum: () => majorityQuorum(3) },
  };
  const readEvidence = {
    ballot: ballot(2),
    queries: { members: MEMBERS, responses: MEMBERS.map(() => ({ kind: 'held', accepted: proposal(2) })) },
  };
  const heldLeases = { hasRequestedLeases: true, onRead() {}, unexpiredIn: () => [facts.lease] } as never;
  const reads = new LeasedReads(context as never, {
    proposer: { read: async () => ({ readEvidence, value: value(2), isByLease: false }) } as never,
    acceptor: { readState: async () => facts.row } as never,
    heldLeases,
    confirmed: new ConfirmedKeys(context as never, heldLeases),
  });
  const read = () => reads.read(KEY, 'test', {} as Deadline);
  expect(await read()).toMatchObject({ isByLease: false });
  Object.assign('scope' in changes ? facts.lease : facts, changes);
  expect(await read()).toMatchObject({ isByLease });
});
