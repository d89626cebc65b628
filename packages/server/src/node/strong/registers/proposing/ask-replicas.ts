import type { RecordKey, StoreName } from '@meridian/core/base/ids';
import { encodeQuestions } from '@meridian/core/consensus/codec/register-question-codec';
import { decodeReplies } from '@meridian/core/consensus/codec/register-reply-codec';
import type { Question, Reply } from '@meridian/core/consensus/paxos/messages';
import { withReaders } from '@meridian/core/consensus/paxos/readers';
import { fencedRegisterResult, REGISTER, type RegisterCall } from '@meridian/core/protocol/calls';
import type { Peer } from '../../../cluster/peer.ts';
import { CALLS_PENDING_MAX } from '../../../runtime/limits.ts';
import type { NodeContext } from '../../../store/context.ts';
import { storeWithin } from '../../../store/readiness.ts';
import type { DurableAcceptor } from '../durable-acceptor.ts';

type Dependencies = Pick<NodeContext, 'calls' | 'clock' | 'peers' | 'self' | 'store'>;

/**
 * Sends a proposer's questions (prepare, accept or query) to the acceptor of a replica: by a direct call for this store, and over the
 * network for the others.
 */
export class AskReplicas {
  readonly #context: Dependencies;
  readonly #acceptor: DurableAcceptor;
  /** How many Paxos messages to other nodes are unanswered, counting one for each key. */
  #pending = 0;
  /** Caches the encoding of a batch of questions, because the same batch goes to several replicas. */
  readonly #bytesOf = new WeakMap<readonly Question[], Uint8Array>();

  constructor(context: Dependencies, acceptor: DurableAcceptor) {
    this.#context = context;
    this.#acceptor = acceptor;
  }

  /**
   * Sends one replica a question for each key, in one call. Returns the replies in the same order, or `undefined` if the call failed.
   * Does not throw.
   */
  async ask(
    to: StoreName,
    keys: readonly RecordKey[],
    questions: readonly Question[],
    requestId: string,
    timeoutMs: number,
  ): Promise<readonly (Reply | undefined)[] | undefined> {
    const { self, peers, calls } = this.#context;
    try {
      // The local call has a timeout too, because a shared store's database can be down. The round then continues without this replica.
      if (to === self.store)
        return await storeWithin(this.#context, timeoutMs, this.#acceptor.answer(keys, questions, timeoutMs));
      if (this.#pending >= CALLS_PENDING_MAX) return undefined;
      this.#pending += keys.length;
      try {
        const call: RegisterCall = [REGISTER, keys, this.#encoded(questions)];
        const { node } = peers.ofStore(to) as Peer;
        const [, bytes, named] = await calls.call(node, requestId, timeoutMs, call, fencedRegisterResult);
        const replies = decodeReplies(bytes, questions);
        const readers = named && new Map(named);
        return readers ? replies.map((reply, at) => withReaders(reply, readers.get(at))) : replies;
      } finally {
        this.#pending -= keys.length;
      }
    } catch {
      return undefined;
    }
  }

  #encoded(questions: readonly Question[]): Uint8Array {
    const bytes = this.#bytesOf.get(questions) ?? encodeQuestions(questions);
    this.#bytesOf.set(questions, bytes);
    return bytes;
  }
}
