// The read lease that `b` grants to `a`. The product decides whom a reply names, what confirms a key, and when a row may serve a read. This
// file stands in for the parts of the node that count the lease's time, and call these.

import type { RecordKey, StoreName } from '@meridian/core/base/ids';
import type { Ballot } from '@meridian/core/consensus/paxos/ballot';
import { awaitedReaders, type LeaseScope } from '@meridian/core/consensus/paxos/lease-scope';
import { canServeRead, witnessesOfRead, witnessesOfWrite } from '@meridian/core/consensus/paxos/local-read';
import type { Accept, Member, PaxosReply, Question } from '@meridian/core/consensus/paxos/messages';
import type { OperationOutcome } from '@meridian/core/consensus/paxos/operation';
import { withReaders } from '@meridian/core/consensus/paxos/readers';
import { EMPTY_REGISTER } from '@meridian/core/consensus/paxos/register';
import { CACHE_LIMITS } from '@meridian/server/node/runtime/limits';
import { BaseHomes } from '@meridian/server/node/strong/registers/leases/base-homes';
import { ConfirmedKeys } from '@meridian/server/node/strong/registers/leases/confirmed-keys';
import type { HeldLeases } from '@meridian/server/node/strong/registers/leases/held-leases';
import { type Interned, intern, memoized } from './interning.ts';
import { membersOf } from './members.ts';
import { answer, type Disk } from './replica.ts';
import { numberIn, type Seen } from './serial-order.ts';

export const [READER, GRANTOR] = [0, 1];
const [reader, grantor] = membersOf(3, false) as [Member, Member];
const KEY = 'n.1/k' as RecordKey;

export type Lease = Interned<{
  readonly scope: LeaseScope;
  /** Set once a read or a write has confirmed the key under this lease. */
  readonly confirmed?: { readonly ballot: Ballot | undefined };
  /** Whether the grantor has lost its disk, and with that all knowledge of the lease. */
  readonly isForgotten?: boolean;
}>;

/** Those of `localReads: home` and of `localReads: all`. */
export const NEW_LEASES: readonly Lease[] = [intern({ scope: [reader.name] }), intern({ scope: 'all' } as const)];

export const forgotten = memoized((lease: Lease): Lease => intern({ ...lease, isForgotten: true }));

/** What the grantor remembers of the last proposal that told it a `baseHome`. */
export type Told = Interned<Pick<Accept, 'kind' | 'ballot' | 'baseHome'>>;

export const replyAsGrantor = memoized(
  (disk: Disk, question: Interned<Question>, lease: Lease | undefined, told: Told | undefined) => {
    const answered = answer(disk, question);
    if (!lease || lease.isForgotten) return { ...answered, told };
    const homes = new BaseHomes();
    if (told)
      homes.recordAndGetBaseHome(KEY, told as Question & Told, {
        kind: 'accepted',
        ballot: told.ballot,
        promised: told.ballot,
      });
    const baseHome = homes.recordAndGetBaseHome(KEY, question, answered.reply);
    const readers = awaitedReaders([{ id: reader.id, scope: lease.scope }], baseHome);
    const isTold = question.kind === 'accept' && answered.reply.kind === 'accepted' && question.baseHome !== undefined;
    return {
      disk: answered.disk,
      reply: intern(withReaders(answered.reply, readers) as PaxosReply),
      told: isTold ? intern({ kind: question.kind, ballot: question.ballot, baseHome: question.baseHome }) : told,
    };
  },
);

/** The reader's confirmations, and the leases that it holds now. */
function readerWith({ scope, confirmed }: Lease) {
  const leases = [{ grantor: grantor.name, number: '', scope, untilMs: Infinity }];
  const context = {
    cacheLimits: CACHE_LIMITS,
    catalog: { layout: {}, replicas: () => [], quorum: () => ({ required: 2 }) },
    self: { store: reader.name as StoreName },
    status: { mayVote: true },
  };
  const keys = new ConfirmedKeys(
    context as never,
    { hasRequestedLeases: true, unexpiredIn: () => leases } as unknown as HeldLeases,
  );
  if (confirmed) keys.confirm(KEY, { ...confirmed, leases }, [grantor]);
  return { keys, leases };
}

/** The lease after an operation of the reader has ended. `hasLasted` says whether that began under this lease. */
export const confirming = memoized(
  (lease: Lease, { readEvidence, accepts, chosen }: OperationOutcome, hasLasted: boolean): Lease => {
    const { keys, leases } = readerWith(lease);
    const ballot = readEvidence ? readEvidence.ballot : (chosen ?? undefined);
    const witnesses = readEvidence
      ? witnessesOfRead(readEvidence.queries, ballot)
      : accepts
        ? witnessesOfWrite(accepts)
        : [];
    const isConfirmed = keys.confirm(KEY, { ballot, leases: hasLasted ? leases : [] }, witnesses);
    return isConfirmed ? intern({ ...lease, confirmed: { ballot } }) : lease;
  },
);

/** What a read at the reader gets, if its row may serve it. */
export const localRead = memoized((lease: Lease, { row = EMPTY_REGISTER }: Disk): Seen | undefined => {
  const { keys, leases } = readerWith(lease);
  const confirmation = keys.findConfirmation(KEY, leases);
  const value = row.accepted?.value ?? null;
  return confirmation &&
    canServeRead(row, confirmation.ballot, 0) &&
    keys.doLeasesCoverValue(KEY, confirmation.leases, value)
    ? intern({ actions: { k: 'read' }, outcome: 'answered', answer: { k: numberIn(value) }, after: [] } as const)
    : undefined;
});
