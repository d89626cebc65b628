import type { RecordKey } from '@meridian/core/base/ids';
import type { NodeContext } from '../../../store/context.ts';
import { readFloorForKey } from '../../../store/metadata/register-floors.ts';
import type { DurableAcceptor } from '../durable-acceptor.ts';
import { ChosenFlags } from './chosen-flags.ts';
import { ChosenNotices } from './chosen-notices.ts';
import { type FinishingCollaborators, UnfinishedProposals } from './unfinished-proposals.ts';
import { VisibleRegister } from './visible-register.ts';
import { WatchedFlagWriter } from './watched-flag-writer.ts';

type Dependencies = Pick<
  NodeContext,
  'bootstrap' | 'catalog' | 'clock' | 'links' | 'localStore' | 'log' | 'peers' | 'placement' | 'self' | 'store'
>;

/**
 * This node's Paxos learner, which finds out which accepted values are chosen. A proposal passes through three stages:
 * 1. This store has accepted it. `unfinished` tracks it, in case its proposer dies.
 * 2. This node's proposer, or a peer's message (`notices`), reports it as chosen. `flags` keeps that fact, a *flag*, in
 *    memory.
 * 3. The flag is written to the key's row. If the row turns out to lack the value, the key returns to `unfinished`.
 */
export class Learner {
  readonly flags: ChosenFlags;
  /** Flags normally reach their rows after a few seconds. This writes those of watched namespaces immediately. */
  readonly watchedFlagWriter: WatchedFlagWriter;
  readonly notices: ChosenNotices;
  readonly unfinished: UnfinishedProposals;
  /** Decides which value a read returns if it asks no other replica. */
  readonly visibleRegister: VisibleRegister;
  readonly #acceptor: DurableAcceptor;

  constructor(context: Dependencies, acceptor: DurableAcceptor, finishing: FinishingCollaborators) {
    const { clock, log, store } = context;
    this.#acceptor = acceptor;
    this.flags = new ChosenFlags(
      acceptor,
      clock,
      log,
      // The proposing store has reported the ballot as chosen, so the proposal is finished.
      (key, ballot) => this.unfinished.forget(key, ballot),
      // The ballot is chosen, but this store may lack its value (`true`), which must be read from other replicas.
      (key, ballot) => this.unfinished.trackDiscovered(key, ballot, true),
      (key) => this.watchedFlagWriter.onUnwrittenFlag(key),
    );
    this.watchedFlagWriter = new WatchedFlagWriter(this.flags, acceptor, clock);
    this.notices = new ChosenNotices(context, this.flags);
    this.unfinished = new UnfinishedProposals(context, this.flags, finishing);
    this.visibleRegister = new VisibleRegister(this.flags, (key) => readFloorForKey(store, key).round);
  }

  /** Whether flags or unfinished proposals are delayed, so that a long-chosen value may not be replicated yet. */
  get isOverdue(): boolean {
    return this.flags.isOverdue || this.unfinished.isOverdue;
  }

  /** Writes the key's flag to its row without the usual delay. Returns `undefined` if the key has no flag in memory. */
  writeFlagNow(key: RecordKey): Promise<unknown> | undefined {
    const flag = this.flags.get(key);
    return flag && this.#acceptor.flagAsChosen(new Map([[key, flag.ballot]]));
  }
}
