import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { runs } from '../../../../../test/support/runs.ts';
import { MalformedBytes } from '../../base/bytes.ts';
import type { Sequence, StoreId } from '../../base/ids.ts';
import { TIME_MS_MAX } from '../../record/causality/hybrid-clock.ts';
import { EMPTY_VECTOR, join } from '../../record/causality/version-vector.ts';
import { anyVector } from '../../record/entries/record.testing.ts';
import { commit } from '../paxos/acceptor.ts';
import { retainForRetriesUntilMs } from '../paxos/applied-requests.ts';
import { type Ballot, compareBallots, type ProposerId, ROUND_MAX, ZERO_BALLOT } from '../paxos/ballot.ts';
import {
  type AppliedRequest,
  isAbsent,
  type Proposal,
  type RegisterState,
  type RegisterValue,
} from '../paxos/register.ts';
import { opened } from './register-codec.testing.ts';
import {
  decodeBallots,
  decodeRegister,
  decodeValueLazily,
  encodeRegister,
  encodeRegisterValue,
  estimateRowBytesAfterCommit,
  isAbsentInRegister,
  markChosenInBytes,
  mergeRegisterSessionInto,
  registerAbsentFromMs,
  registerNeededUntilMs,
} from './register-codec.ts';

/** Takes a few seconds. */
const FUZZ_RUNS = runs(40_000);

const timeMs = fc.oneof(fc.nat({ max: 9 }), fc.integer({ min: 0, max: TIME_MS_MAX }), fc.constant(TIME_MS_MAX));
const anyBallot = fc.record({
  round: fc.oneof(fc.integer({ min: 1, max: 4 }), fc.integer({ min: 1, max: ROUND_MAX })),
  proposer: fc.constantFrom('a.1/x', 'b.1/y', 'b.1/z') as fc.Arbitrary<string> as fc.Arbitrary<ProposerId>,
}) as fc.Arbitrary<Ballot>;
const anyStore = fc.constantFrom('a.1', 'b.1') as fc.Arbitrary<string> as fc.Arbitrary<StoreId>;
const anyRequest: fc.Arbitrary<AppliedRequest> = fc.record({
  id: fc.string({ unit: 'grapheme-ascii', minLength: 1, maxLength: 32 }),
  hasIdempotencyKey: fc.boolean(),
  version: fc.integer({ min: 1, max: 20 }),
  timeMs,
  expiresAtMs: fc.option(timeMs),
  existed: fc.boolean(),
  writer: fc.option(anyStore),
  counter: fc.option(fc.bigInt({ min: -(10n ** 29n), max: 10n ** 29n }).map(String), { nil: undefined }),
  answer: fc.option(fc.uint8Array({ maxLength: 3 }), { nil: undefined }),
});
const anyValue: fc.Arbitrary<RegisterValue> = fc
  .record({
    version: fc.oneof(fc.integer({ min: 1, max: 20 }), fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER })),
    writer: anyStore,
    timeMs,
    body: fc.option(fc.uint8Array({ maxLength: 60 }), { freq: 2 }),
    contentType: fc.constantFrom('', 'application/json', 'image/png'),
    expiresAtMs: fc.option(timeMs),
    session: anyVector,
    requests: fc
      .uniqueArray(anyRequest, { maxLength: 6, selector: ({ id }) => id })
      .map((list) => list.filter(({ version }, at) => list.findIndex((other) => other.version === version) === at)),
  })
  .map(({ requests, ...drawn }) => ({
    ...drawn,
    requests: requests
      .filter(({ version }) => version <= drawn.version)
      .sort((left, right) => left.version - right.version)
      .map((each) => {
        const { timeMs: at, expiresAtMs } = drawn;
        const isOfValue = each.version === drawn.version;
        const writer = each.hasIdempotencyKey ? (isOfValue ? drawn.writer : each.writer) : null;
        const counter = each.hasIdempotencyKey ? each.counter : undefined;
        return isOfValue ? { ...each, timeMs: at, expiresAtMs, writer, counter } : { ...each, writer, counter };
      }),
  }));
const anyProposal: fc.Arbitrary<Proposal> = fc.record({ ballot: anyBallot, value: fc.option(anyValue) });

/** Any valid state. */
const anyState: fc.Arbitrary<RegisterState> = fc
  .tuple(anyBallot, fc.option(anyProposal), fc.option(anyProposal), fc.boolean(), fc.boolean(), fc.option(anyBallot))
  .map(([promised, one, two, isSame, isHearsay, missed]) => {
    const [committed, accepted] = [one, two].filter((each) => each !== null).sort(byBallot) as [Proposal?, Proposal?];
    const last = accepted ?? committed;
    const isApart = accepted && committed && compareBallots(accepted.ballot, committed.ballot) > 0;
    const known = isSame ? last : isApart ? committed : undefined;
    return {
      promised: last && compareBallots(last.ballot, promised) > 0 ? last.ballot : promised,
      accepted: last,
      committed: known,
      isHearsay: isHearsay && last !== known,
      missed: last ? undefined : (missed ?? undefined),
    };
  });

function byBallot(left: Proposal, right: Proposal): number {
  return compareBallots(left.ballot, right.ballot);
}

describe('any register', () => {
  it('can be decoded', async () => {
    await fc.assert(
      fc.property(anyState, (state) => {
        expect(opened(decodeRegister(encodeRegister(state)))).toEqual(state);
      }),
      { numRuns: runs(1000) },
    );
  });

  it('has a value with the same fields, whichever is read first', async () => {
    await fc.assert(
      fc.property(anyValue, fc.boolean(), (value, isWholeFirst) => {
        const read = decodeValueLazily(encodeRegisterValue(value));
        if (isWholeFirst) expect(read?.requests).toEqual(value.requests);
        const fields = Object.keys(value) as (keyof RegisterValue)[];
        for (const field of fields) expect(read?.[field]).toEqual(value[field]);
      }),
      { numRuns: runs(1000) },
    );
  });

  it('has the same bytes whether it is marked as chosen before or after encoding', async () => {
    await fc.assert(
      fc.property(anyState, anyBallot, fc.boolean(), (state, other, isOther) => {
        const ballot = isOther ? other : (state.accepted?.ballot ?? other);
        const { state: after, changed } = commit(state, { kind: 'commit', ballot });
        expect(markChosenInBytes(encodeRegister(state), ballot)).toEqual(changed ? encodeRegister(after) : undefined);
      }),
      { numRuns: runs(1000) },
    );
  });

  it('says whether the key is absent, and what its writer had seen, without being decoded', async () => {
    await fc.assert(
      fc.property(anyState, (state) => {
        const bytes = encodeRegister(state);
        const { accepted } = state;
        expect(isAbsentInRegister(bytes)).toBe(accepted !== undefined && isAbsent(accepted.value));
        const seen = new Map([['a.1' as StoreId, 2 as Sequence]]);
        const expected = join(seen, accepted?.value?.session ?? EMPTY_VECTOR);
        mergeRegisterSessionInto(seen, bytes);
        expect(seen).toEqual(expected);
      }),
      { numRuns: runs(1000) },
    );
  });

  it('is dead once its bodies have expired, and without any is needed while it remembers idempotency keys', async () => {
    await fc.assert(
      fc.property(anyState, (state) => {
        const { accepted, committed, missed } = state;
        const ends = [accepted, committed].map((one) => (one?.value?.body ? (one.value.expiresAtMs ?? Infinity) : 0));
        const deadMs = missed ? Infinity : Math.max(...ends);
        const rememberedMs = accepted?.value ? retainForRetriesUntilMs(accepted.value) : 0;
        const bytes = encodeRegister(state);
        expect(registerAbsentFromMs(bytes)).toBe(deadMs === Infinity ? undefined : deadMs);
        expect(registerNeededUntilMs(bytes) ?? Infinity).toBe(deadMs || rememberedMs);
      }),
      { numRuns: runs(300) },
    );
  });

  it('counts with the body or the results that it has once its intent commits', async () => {
    const anyNext = fc.option(anyValue, { nil: undefined });
    await fc.assert(
      fc.property(
        anyBallot,
        anyValue,
        anyNext,
        fc.boolean(),
        fc.boolean(),
        (ballot, plain, next, hasIntent, isMarked) => {
          const attempt = { id: 'x/1', proposer: ballot.proposer, keys: ['a', 'ä'], rounds: [1, 2] };
          const markers = {
            intent: hasIntent ? { attempt, next } : undefined,
            commitMarkers: isMarked ? [attempt] : [],
          };
          const lengthOf = (value: RegisterValue) =>
            estimateRowBytesAfterCommit(
              encodeRegister({ promised: ballot, accepted: { ballot, value }, committed: undefined, isHearsay: false }),
            );
          const { body, requests } = markers.intent?.next ?? plain;
          const counted = body ? [body] : requests.flatMap(({ answer: reply }) => reply ?? []);
          expect(lengthOf({ ...plain, markers })).toBe(counted.reduce((sum, { length }) => sum + 100 + length, 0));
          expect(lengthOf(plain)).toBeUndefined();
        },
      ),
      { numRuns: runs(300) },
    );
  });

  it('has the same ballots if only these are read', async () => {
    await fc.assert(
      fc.property(anyState, (state) => {
        const { accepted, committed } = decodeBallots(encodeRegister(state));
        expect([accepted, committed]).toEqual([state.accepted?.ballot, state.committed?.ballot]);
        expect(accepted === committed).toBe(state.accepted === state.committed);
      }),
      { numRuns: runs(1000) },
    );
  });
});

/** Checks that the bytes are either rejected or the canonical bytes of a state. @returns whether they were accepted */
function readOrReject(bytes: Uint8Array): boolean {
  let state: RegisterState;
  try {
    state = decodeRegister(bytes);
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    return false;
  }
  if (!isValid(state)) throw new Error('a state that breaks an invariant was read');
  // Encodes from the fields. A value that was not decoded would keep its bytes.
  if (Buffer.compare(encodeRegister(opened(state)), bytes) !== 0) throw new Error('a second text for a state was read');
  return true;
}

function isValid({ promised, accepted, committed, isHearsay }: RegisterState): boolean {
  if (isHearsay && (!accepted || accepted === committed)) return false;
  if (committed && !accepted) return false;
  const inOrder = [promised, accepted?.ballot ?? ZERO_BALLOT, committed?.ballot ?? ZERO_BALLOT];
  return inOrder.every((each, at) => at === 0 || compareBallots(inOrder[at - 1] as Ballot, each) >= 0);
}

describe('invalid bytes', () => {
  const drawn = fc.array(fc.tuple(fc.nat({ max: 3 }), fc.nat(), fc.nat({ max: 255 })), { minLength: 1, maxLength: 3 });

  it('are rejected, unless they are a valid state by chance: corrupt states', { tags: 'ci' }, async () => {
    const states = (await fc.sample(anyState, { numRuns: 300 })).map(encodeRegister);
    let read = 0;
    await fc.assert(
      fc.property(fc.nat(), drawn, (which, changes) => {
        const bytes = [...(states[which % states.length] as Uint8Array)];
        for (const [kind, place, byte] of changes) {
          const at = place % (bytes.length + 1);
          if (kind === 0) bytes.splice(at, 1, byte);
          else if (kind === 1) bytes.splice(at, 0, byte & 7);
          else if (kind === 2) bytes.splice(at, 1);
          else bytes.splice(at, 1, (bytes[at] ?? 0) ^ (1 << (byte & 7)));
        }
        if (readOrReject(Uint8Array.from(bytes))) read += 1;
      }),
      { numRuns: FUZZ_RUNS },
    );
    // Otherwise the test would only cover rejected bytes.
    expect(read).toBeGreaterThan(FUZZ_RUNS / 100);
  });

  it('are rejected, unless they are a valid state by chance: random bytes', async () => {
    const noise = fc.array(fc.oneof(fc.nat({ max: 4 }), fc.nat({ max: 255 })), { maxLength: 40 });
    await fc.assert(
      fc.property(noise, (bytes) => {
        readOrReject(Uint8Array.from([2, ...bytes]));
      }),
      { numRuns: FUZZ_RUNS / 2 },
    );
  });
});
