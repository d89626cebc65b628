import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { EMPTY_VECTOR, type VersionVector } from '../record/causality/version-vector.ts';
import { vector } from '../record/entries/record.testing.ts';
import { applyClaimUpdate, type ClaimUpdate, type ReceivedClaims, SentClaims } from './claim-updates.ts';

/** A sender, a receiver, and the messages between them. */
class Exchange {
  claims: VersionVector = EMPTY_VECTOR;
  heard: ReceivedClaims | undefined;
  #told = new SentClaims();
  #confirmed = 0;
  /** Each update with the claims that it stands for. */
  readonly #updates: (readonly [ClaimUpdate, VersionVector])[] = [];
  readonly #confirmations: number[] = [];

  /** A claim may also fall, or vanish with 0. */
  claim(store: string, sequence: number): void {
    const claims = new Map([...this.claims, ...vector({ [store]: sequence })]);
    this.claims = new Map([...claims].filter(([, claimed]) => claimed > 0));
  }

  /** The receiver loses what it has received, and the connection stays. */
  forget(): void {
    this.heard = undefined;
  }

  tell(): ClaimUpdate {
    this.#told.recordClaims(this.claims);
    const update = this.#told.updateSince(this.#confirmed);
    this.#updates.push([update, this.claims]);
    return update;
  }

  /** One message arrives: `at` says which, since they can come in any order. */
  hear(at: number, isTwice = false): void {
    const place = at % Math.max(1, this.#updates.length);
    const [update, claims] = this.#updates[place] ?? [];
    if (!update) return;
    if (!isTwice) this.#updates.splice(place, 1);
    const heard = applyClaimUpdate(this.heard, update);
    if (heard) {
      this.heard = heard;
      expect(heard.claims).toEqual(claims);
    }
    this.#confirmations.push(this.heard?.number ?? 0);
  }

  confirm(at: number): void {
    const [confirmed] = this.#confirmations.splice(at % Math.max(1, this.#confirmations.length), 1);
    if (confirmed !== undefined) this.#confirmed = confirmed;
  }

  /** Nothing that was under way arrives any more. */
  reconnect(restarted: 'sender' | 'receiver' | 'nobody'): void {
    this.#updates.length = 0;
    this.#confirmations.length = 0;
    this.#confirmed = 0;
    if (restarted === 'sender') this.#told = new SentClaims();
    if (restarted === 'receiver') this.heard = undefined;
  }

  /** All messages arrive. The first update may build on what the receiver has lost, which it then says. */
  settle(): void {
    for (let round = 0; round < 2; round++) {
      this.tell();
      while (this.#updates.length > 0) this.hear(0);
      while (this.#confirmations.length > 0) this.confirm(0);
    }
  }
}

/** Mostly of the same stores. */
const claim = fc.tuple(fc.constantFrom('a', 'b', 'c'), fc.integer({ min: 1, max: 9 }));
const step = fc.oneof(
  { weight: 5, arbitrary: claim.map((of) => (on: Exchange) => on.claim(...of)) },
  fc.constant((on: Exchange) => on.claim('c', 0)),
  { weight: 5, arbitrary: fc.constant((on: Exchange) => void on.tell()) },
  { weight: 5, arbitrary: fc.tuple(fc.nat(9), fc.boolean()).map((of) => (on: Exchange) => on.hear(...of)) },
  { weight: 5, arbitrary: fc.nat(9).map((at) => (on: Exchange) => on.confirm(at)) },
  fc.constantFrom('sender', 'receiver', 'nobody').map((who) => (on: Exchange) => on.reconnect(who)),
  fc.constant((on: Exchange) => on.forget()),
);

describe('updates about claims', () => {
  it('say what the sender has claimed, whichever of them are lost, late or repeated, and whoever restarts', async () => {
    await fc.assert(
      fc.property(fc.array(step, { minLength: 50, maxLength: 150 }), (steps) => {
        const exchange = new Exchange();
        for (const take of steps) take(exchange);
        exchange.settle();
        expect(exchange.heard?.claims).toEqual(exchange.claims);
      }),
      { numRuns: 1_000 },
    );
  });

  it('contain only what has changed, once the receiver has confirmed one', () => {
    const exchange = new Exchange();
    for (const store of ['a', 'b', 'c']) exchange.claim(store, 1);
    exchange.settle();
    expect(exchange.tell()).toMatchObject({ all: [], changes: [] });
    exchange.claim('b', 5);
    expect(exchange.tell()).toMatchObject({ all: [], changes: [1, 5] });
  });
});
