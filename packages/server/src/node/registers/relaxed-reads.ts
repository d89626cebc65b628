import { compareBallots } from '@meridian/core/coordination/paxos/ballot';
import type { Proposal, RegisterValue } from '@meridian/core/coordination/paxos/register';
import { namespaceIdOf, type RecordKey } from '@meridian/core/ids';
import { decodeRegister } from '@meridian/core/wire/register-codec';
import type { NodeContext } from '../context.ts';
import { isFreshEnough } from '../eventual/freshness.ts';
import type { ReadOutcome, Served } from '../eventual/outcomes.ts';
import { NO_TOKEN, type Reads } from '../eventual/reads.ts';
import type { RequestOptions } from '../service/request.ts';
import { stalenessMs } from '../store/readiness.ts';
import type { ChosenMark, ChosenMarks } from './chosen/chosen-marks.ts';
import type { UnfinishedProposals } from './chosen/unfinished-proposals.ts';
import type { VisibleRegister } from './chosen/visible-register.ts';

export interface RelaxedAnswer {
  readonly value: RegisterValue | null;
  readonly served: Served;
  readonly stalenessMs: number | null;
}

/** What the node knew when a read began. */
interface KnownBefore {
  readonly mark: ChosenMark | undefined;
  readonly behindMs: number | null;
}

/** Reads what the nearest replica knows to be chosen, never what it has only accepted. Takes no round trip to a majority. */
export class RelaxedReads {
  readonly #context: NodeContext;
  readonly #reads: Reads;
  readonly #marks: ChosenMarks;
  readonly #unfinished: UnfinishedProposals;
  readonly #view: VisibleRegister;

  constructor(
    context: NodeContext,
    reads: Reads,
    marks: ChosenMarks,
    view: VisibleRegister,
    unfinished: UnfinishedProposals,
  ) {
    this.#context = context;
    this.#reads = reads;
    this.#marks = marks;
    this.#view = view;
    this.#unfinished = unfinished;
  }

  async read(key: RecordKey, options: RequestOptions): Promise<RelaxedAnswer> {
    const { catalog, localStore, filling } = this.#context;
    const isHeldHere = catalog.isReplicaHere(key);
    // A store that is being filled knows less than others, so it answers itself only if none of them does.
    const elsewhere = !isHeldHere
      ? await this.#reads.read(key, NO_TOKEN, options)
      : filling.isFilled()
        ? undefined
        : await this.#reads.readFilled(key, null, options);
    if (elsewhere) return answerOf(elsewhere);
    const before = { mark: this.#marks.of(key), behindMs: stalenessMs(this.#context, namespaceIdOf(key)) };
    try {
      const reading = localStore.readBytes(key);
      if (!(reading instanceof Promise)) return this.#answerHere(key, reading, before);
      const here = reading.then((bytes) => this.#answerHere(key, bytes, before));
      return await this.#reads.hereFirst(key, null, options, here, answerOf);
    } catch (error) {
      return answerOf(await this.#reads.readUndamaged(key, null, options, error));
    }
  }

  /** The answer of this node's store, if it is as fresh as `options` ask. Other stores cannot say that exactly, and a majority is about as near. */
  async readFresh(key: RecordKey, options: RequestOptions): Promise<RelaxedAnswer | undefined> {
    const { catalog, filling } = this.#context;
    const behindMs = stalenessMs(this.#context, namespaceIdOf(key));
    if (!catalog.isReplicaHere(key) || !filling.isFilled() || !isFreshEnough(behindMs, options)) return undefined;
    const answer = await this.read(key, options);
    // A value that is unfinished here, or was missed, may have been chosen long ago.
    const isSure = answer.served.rounds === 0 && !this.#unfinished.mayHave(key);
    return isSure && isFreshEnough(answer.stalenessMs, options) ? answer : undefined;
  }

  #answerHere(key: RecordKey, bytes: Uint8Array | undefined, before: KnownBefore): RelaxedAnswer {
    const { self, metrics } = this.#context;
    metrics.readsLocal += 1;
    const served = { ...self.whoAmI(), asked: 1, answered: 1, hops: [], rounds: 0 };
    const shown = this.#shown(key, bytes, before.mark);
    return { value: shown?.value ?? null, served, stalenessMs: this.#stalenessMs(key, shown, before.behindMs) };
  }

  /** If a later value is known to be chosen but has not arrived here, the one shown has been stale since that became known. */
  #stalenessMs(key: RecordKey, shown: Proposal | undefined, behindMs: number | null): number | null {
    const mark = this.#marks.of(key);
    if (behindMs === null || !mark || (shown && compareBallots(shown.ballot, mark.ballot) >= 0)) return behindMs;
    return behindMs + Math.round(this.#context.clock.monotonicMs() - mark.sinceMs);
  }

  #shown(key: RecordKey, bytes: Uint8Array | undefined, before: ChosenMark | undefined): Proposal | undefined {
    if (!bytes) return undefined;
    const { accepted, committed } = this.#view.of(key, decodeRegister(bytes), before);
    if (accepted && accepted !== committed) this.#unfinished.note(key, accepted.ballot);
    return committed;
  }
}

/** The answer of another replica, which gives the chosen value as a record. */
function answerOf({ record, stalenessMs: behindMs, ...served }: ReadOutcome): RelaxedAnswer {
  const sibling = record?.siblings[0];
  const value = sibling ? { ...sibling, version: sibling.dot.sequence, writer: sibling.dot.store, requests: [] } : null;
  return { value, served, stalenessMs: behindMs };
}
