import type { NamespaceId } from '@meridian/core/base/ids';
import { BrokenInvariant } from '@meridian/core/base/invariant';
import { compareBallots } from '@meridian/core/consensus/paxos/ballot';
import type { Proposal, RegisterValue, TransactionAttempt } from '@meridian/core/consensus/paxos/register';
import { ballotOf, FATES, type Fate, hasIntent, hasTrace } from '@meridian/core/consensus/transactions/traces';
import { TIDY, type TidyCall, tidyResult } from '@meridian/core/protocol/calls';
import { forwardWrite } from '../../routing/forward.ts';
import { Deadline } from '../../runtime/deadline.ts';
import { noReplicaHere } from '../../runtime/errors.ts';
import { sleep } from '../../runtime/timing.ts';
import type { NodeContext } from '../../store/context.ts';
import type { OperationCall } from '../registers/proposing/operation-run.ts';
import { callFor, type IntentParts, type NamespaceCall } from './parts.ts';
import type { FateNotices } from './status-notices.ts';

type Dependencies = Pick<NodeContext, 'calls' | 'catalog' | 'clock' | 'lifecycle' | 'log' | 'metrics' | 'peers' | 'self'>;

/** The delay before the coordinator resolves its intents. In the meantime, another change of a key may resolve them at no extra cost. */
const RESOLVE_AFTER_MS = 250;
/**
 * The delay before notes are removed. It is shorter than the 5 s after which replicas persist that a value is chosen. Otherwise they would
 * make that write twice: for the value with the note, and again for the value without it.
 */
const FORGET_AFTER_MS = 4_000;
/**
 * Delays that begin within this window end together, so that the tidying of several attempts is batched into shared messages and commits.
 */
const TOGETHER_MS = 50;
const STEP_MS_MAX = 5_000;

/**
 * Cleans up after an attempt (rule 5). The intents of a committed attempt become values and notes, and the notes are removed once no key
 * has an intent any more. The intents of an attempt that has not committed are discarded.
 */
export class TraceTidying {
  readonly #context: Dependencies;
  readonly #parts: IntentParts;
  readonly #notices: FateNotices;
  readonly #running = new Set<string>();
  /** The most recently started pause, by its length in milliseconds. Later callers may join it. */
  readonly #pauses = new Map<number, { readonly sinceMs: number; readonly end: Promise<void> }>();

  constructor(context: Dependencies, parts: IntentParts, notices: FateNotices) {
    this.#context = context;
    this.#parts = parts;
    this.#notices = notices;
  }

  /** Called when an attempt of this node has ended. */
  onEnded(namespace: NamespaceId, attempt: TransactionAttempt, hasCommitted: boolean): void {
    if (hasCommitted)
      this.#notices.tell(callFor(this.#call(namespace), attempt.keys[0] as string).key, attempt.id, 'committed');
    void this.tidy(namespace, attempt, RESOLVE_AFTER_MS);
  }

  /** Decides an attempt and removes its traces. Never rejects: after a failure, the `TraceSweep` of the replicas finishes the work. */
  async tidy(namespace: NamespaceId, attempt: TransactionAttempt, pauseMs = 0): Promise<void> {
    const { id } = attempt;
    if (this.#running.has(id)) return;
    this.#running.add(id);
    try {
      await this.#pause(pauseMs);
      const first = callFor(this.#call(namespace), attempt.keys[0] as string);
      const fate = await this.#parts.decisions.decide(attempt, first);
      if (!(await this.#tidyAll(namespace, attempt, fate)) || fate !== 'committed') return;
      this.#notices.tell(first.key, id, 'resolved');
      await this.#pause(FORGET_AFTER_MS);
      await this.#tidyAll(namespace, attempt, 'resolved');
    } catch (error) {
      const level = error instanceof BrokenInvariant ? 'error' : 'debug';
      this.#context.log[level]({ reason: (error as Error).message }, 'the traces of a transaction stay for now');
    } finally {
      this.#running.delete(id);
    }
  }

  async #pause(ms: number): Promise<void> {
    const { clock, lifecycle } = this.#context;
    let pause = this.#pauses.get(ms);
    if (!pause || clock.monotonicMs() - pause.sinceMs >= Math.min(ms, TOGETHER_MS)) {
      pause = { sinceMs: clock.monotonicMs(), end: sleep(clock, ms) };
      this.#pauses.set(ms, pause);
    }
    await pause.end;
    if (lifecycle.isStopping) throw new Error('the node is stopping');
  }

  #call(namespace: NamespaceId): NamespaceCall {
    return { namespace, requestId: 'tidy', deadline: new Deadline(this.#context.clock, STEP_MS_MAX) };
  }

  /** Tidies all keys of the attempt. Returns whether each now has a chosen value without the traces that `fate` allows to be removed. */
  async #tidyAll(namespace: NamespaceId, attempt: TransactionAttempt, fate: Fate): Promise<boolean> {
    const { catalog, calls } = this.#context;
    const call = this.#call(namespace);
    const tidying = attempt.keys.map(async (plainKey, at) => {
      const ofKey = callFor(call, plainKey);
      const { key, requestId, deadline } = ofKey;
      if (!catalog.isReplicaHere(key)) {
        const request = { requestId, deadline, level: 'strong', timeoutMs: STEP_MS_MAX } as const;
        const sent: TidyCall = [TIDY, key, attempt.id, fate];
        return (
          await forwardWrite(this.#context, key, request, ({ node }) =>
            calls.call(node, requestId, deadline.leftMs, sent, tidyResult),
          )
        ).result;
      }
      // A value from before the attempt lacks the traces too, so a value counts as tidied only if its ballot is at least the attempt's.
      const isEnough = ({ ballot, value }: Proposal): boolean =>
        compareBallots(ballot, ballotOf(attempt, at)) >= 0 && isTidy(value, attempt.id, fate);
      const { committed } = await this.#parts.acceptor.held(key);
      return (committed && isEnough(committed)) || this.#tidyHere(ofKey, attempt.id, fate, isEnough);
    });
    return !(await Promise.all(tidying)).includes(false);
  }

  async #tidyHere(
    call: OperationCall,
    id: string,
    fate: Fate,
    isEnough?: (chosen: Proposal) => boolean,
  ): Promise<boolean> {
    this.#parts.fates.learn(id, fate);
    return isTidy(await this.#parts.errands.tidy(call, isEnough), id, fate);
  }

  async onTidy([, key, id, sent]: TidyCall, requestId: string, deadline: Deadline): Promise<boolean> {
    if (!this.#context.catalog.isReplicaHere(key)) throw noReplicaHere();
    const fate = FATES.find((one) => one === sent);
    return fate !== undefined && this.#tidyHere({ key, requestId, deadline }, id, fate);
  }
}

function isTidy(value: RegisterValue | null, id: string, fate: Fate): boolean {
  return !(fate === 'resolved' ? hasTrace : hasIntent)(value, id);
}
