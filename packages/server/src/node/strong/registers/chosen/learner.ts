import type { RecordKey } from '@meridian/core/base/ids';
import type { NodeContext } from '../../../store/context.ts';
import { floorOf } from '../../../store/metadata/register-floors.ts';
import type { DurableAcceptor } from '../durable-acceptor.ts';
import { ChosenFlags } from './chosen-flags.ts';
import { ChosenNotices } from './chosen-notices.ts';
import { PromptFlags } from './prompt-flags.ts';
import { type FinishingCollaborators, UnfinishedProposals } from './unfinished-proposals.ts';
import { VisibleRegister } from './visible-register.ts';

type Dependencies = Pick<
  NodeContext,
  'bootstrap' | 'catalog' | 'clock' | 'links' | 'localStore' | 'log' | 'peers' | 'placement' | 'self' | 'store'
>;

/**
 * This node's Paxos learner, which finds out which accepted values are chosen. A proposal is tracked in `unfinished` from the
 * moment that this store accepts it. Once this node's proposer or one of the `notices` reports it as chosen, it is tracked in
 * `flags`, until its row is marked as chosen too. A *flag* is the in-memory record that a key's ballot is chosen. If
 * this store turns out to lack the flagged value, the key moves back to `unfinished`.
 */
export class Learner {
  readonly flags: ChosenFlags;
  /** Writes the flags of watched namespaces to their rows without delay. */
  readonly promptFlags: PromptFlags;
  readonly notices: ChosenNotices;
  readonly unfinished: UnfinishedProposals;
  /** Decides which value a read returns if it asks no other replica. */
  readonly view: VisibleRegister;
  readonly #acceptor: DurableAcceptor;

  constructor(context: Dependencies, acceptor: DurableAcceptor, finishing: FinishingCollaborators) {
    const { clock, log, store } = context;
    this.#acceptor = acceptor;
    this.flags = new ChosenFlags(
      acceptor,
      clock,
      log,
      (key, ballot) => this.unfinished.forget(key, ballot),
      (key, ballot) => this.unfinished.note(key, ballot, true),
      (key) => this.promptFlags.onUnwritten(key),
    );
    this.promptFlags = new PromptFlags(this.flags, acceptor, clock);
    this.notices = new ChosenNotices(context, this.flags);
    this.unfinished = new UnfinishedProposals(context, this.flags, finishing);
    this.view = new VisibleRegister(this.flags, (key) => floorOf(store, key).round);
  }

  /** Whether a value may have been chosen long ago, although no store replicates it yet. */
  get isOverdue(): boolean {
    return this.flags.isOverdue || this.unfinished.isOverdue;
  }

  /** Writes the key's flag to its row without the usual delay. Returns `undefined` if the key has no flag in memory. */
  saveNow(key: RecordKey): Promise<unknown> | undefined {
    const flag = this.flags.of(key);
    return flag && this.#acceptor.flagAsChosen(new Map([[key, flag.ballot]]));
  }
}
