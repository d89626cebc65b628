import { hashedPartOf } from '@meridian/core/base/hash-tag';
import { OVERDUE, overloadedError } from '../../admission/request-queue.ts';
import type { Client } from '../client.ts';
import type { SingleReply } from '../protocol/replies.ts';
import { type CommandRunOutcome, executeRun, nextRunLength } from './command-run.ts';
import { PerKeySerializer } from './per-key-serializer.ts';
import { type CommandWork, type EncodedReply, runAndEncodeReply } from './work.ts';

/** A command that waits for earlier commands to finish, or for later commands with which it can be batched. */
export interface WaitingCommand {
  readonly work: CommandWork;
  /** Set if a batch was rejected, and must be split before this command when it is retried. */
  beginsRun: boolean;
  /** How long the command has waited. Advanced by `CommandOrder.advanceWaitTimes`. */
  waitedMs: number;
}

export interface ReplyReceiver<Command> {
  /** Delivers the reply to a command that has waited. */
  deliverReply(command: Command, reply: SingleReply): void;
  /** Called after one or more calls of `deliverReply`, unless `CommandOrder.startWaitingCommands` made those calls. */
  onReplied(): void;
}

/** A batch of local reads blocks the event loop, so its keys and the expected size of its values are limited. */
const READ_RUN_LIMITS = { keysMax: 16, bytesMax: 4 * 1024 * 1024 };

/**
 * Makes one Redis connection's commands take effect in order. While `SET a` is being written, `SET b` and `SET c` wait.
 * They then form a *run*: a batch of consecutive commands that are committed atomically (`command-run.ts`), and so
 * share a disk sync or a round trip. Only one command or run is in progress at a time.
 *
 * An atomic commit is not always possible, for example in a region that has no replica of the namespace. Running such
 * commands one by one would cost a round trip each. So they run concurrently, and are ordered only per key or hash tag.
 */
export class CommandOrder<Command extends WaitingCommand> {
  readonly #client: Client;
  readonly #receiver: ReplyReceiver<Command>;
  readonly #waitingCommands: Command[] = [];
  /** The number of commands or runs in progress. It exceeds 1 only with `#byKey`. */
  #runningCount = 0;
  /** The number of commands at the front of `#waitingCommands` that are in progress. */
  #runLength = 0;
  /** Set while commands are ordered only per key or hash tag, because they could not be committed atomically. */
  #byKey: PerKeySerializer | undefined;
  /**
   * Local reads normally get a run of their own, because they complete synchronously, and need not wait for the writes
   * behind them. This is set if the last such run had to wait anyway. The next run may then mix reads and writes.
   */
  #wasLastReadAsync = false;

  constructor(client: Client, receiver: ReplyReceiver<Command>) {
    this.#client = client;
    this.#receiver = receiver;
  }

  /**
   * Whether a command must go to `enqueue` instead of `startNow`. It must if it has earlier commands to wait for. If
   * more commands `mayFollow` immediately, it also waits for `startWaitingCommands`, so that they can share a run.
   * Local reads do not wait for that, except `GET`, the only read that has `work.plain`.
   */
  mustWait(work: CommandWork, mayFollow: boolean): boolean {
    if ((work.keys as readonly string[]).length === 0 || this.#byKey) return false;
    return (
      this.#runningCount > 0 ||
      this.#waitingCommands.length > 0 ||
      (mayFollow && (work.plain !== undefined || !isLocalRead(work)))
    );
  }

  enqueue(command: Command): void {
    this.#waitingCommands.push(command);
  }

  /** Starts a command that need not be queued, and returns its reply. Never throws or rejects. */
  startNow(work: CommandWork): EncodedReply {
    const keys = work.keys as readonly string[];
    if (keys.length === 0) return this.#runUnlessDisconnected(work);
    const reply = this.#byKey
      ? this.#byKey.run(
          keys.map((key) => hashedPartOf(key, 'tag')),
          this.#client.budget.queue,
          () => this.#runUnlessDisconnected(work),
        )
      : this.#runUnlessDisconnected(work);
    if (reply instanceof Promise) {
      this.#runningCount += 1;
      void reply.then(this.#onDone);
    }
    return reply;
  }

  /** Runs the waiting commands, until a command or run does not complete synchronously. */
  startWaitingCommands(): void {
    const { queue } = this.#client.budget;
    while (this.#runningCount === 0 && this.#waitingCommands.length > 0) {
      const outcome = queue.call(this.#runNext);
      if (!(outcome instanceof Promise)) {
        this.#applyOutcome(outcome);
        continue;
      }
      this.#runningCount += 1;
      void outcome.then((runOutcome) => {
        this.#applyOutcome(runOutcome);
        this.#onDone();
        this.#receiver.onReplied();
      });
    }
  }

  /** Called periodically, with the time since the previous call. Returns whether a command that has not started is overdue. */
  advanceWaitTimes(sinceMs: number): boolean {
    for (const command of this.#waitingCommands) command.waitedMs += sinceMs;
    return this.#overdueCount > 0;
  }

  rejectOverdue(): void {
    const rejected = this.#waitingCommands.splice(this.#firstRejectableIndex, this.#overdueCount);
    const reply = this.#client.toErrorReply(overloadedError());
    this.#client.frontEnd.rejectedForLoad += rejected.length;
    for (const command of rejected) this.#receiver.deliverReply(command, reply);
    this.#receiver.onReplied();
  }

  /** The first command is never rejected, because a run may be about to start with it. */
  get #firstRejectableIndex(): number {
    return Math.max(1, this.#runLength);
  }

  /** The number of rejectable commands that have waited too long. 0 or negative if there are none. */
  get #overdueCount(): number {
    return (
      this.#waitingCommands.findLastIndex(({ waitedMs }) => waitedMs >= OVERDUE.ms) + 1 - this.#firstRejectableIndex
    );
  }

  readonly #runNext = (): CommandRunOutcome | Promise<CommandRunOutcome> => {
    const works = this.#selectNextRun();
    this.#runLength = works.length;
    const first = works[0] as CommandWork;
    const outcome =
      works.length > 1 && !this.#client.budget.isConnectionClosed
        ? executeRun(this.#client, works)
        : outcomeOfReply(this.#runUnlessDisconnected(first));
    this.#wasLastReadAsync = outcome instanceof Promise && !this.#wasLastReadAsync && isLocalRead(first);
    return outcome;
  };

  /** Local reads at the front are normally not batched with later writes, because most complete synchronously. */
  #selectNextRun(): readonly CommandWork[] {
    const works: CommandWork[] = [];
    for (const { work, beginsRun } of this.#waitingCommands) {
      if (beginsRun && works.length > 0) break;
      works.push(work);
    }
    const first = works[0] as CommandWork;
    if (!isLocalRead(first) || this.#wasLastReadAsync) return works.slice(0, nextRunLength(works));
    // A `plain` read is a `GET`. Only those are batched here.
    const readCount = first.plain ? works.findIndex((work) => !work.plain || !work.readOnlyKeyspace) : 1;
    const readsThatFit = Math.max(1, Math.floor(READ_RUN_LIMITS.bytesMax / (this.#client.expectedReplyBytes + 1)));
    return works.slice(0, Math.min(readCount < 0 ? works.length : readCount, readsThatFit, READ_RUN_LIMITS.keysMax));
  }

  /**
   * Acts on the outcome of a run: delivers its replies, or splits it into shorter runs (`cut`), or falls back to
   * ordering per key if no atomic commit is possible.
   */
  #applyOutcome(outcome: CommandRunOutcome): void {
    const waiting = this.#waitingCommands;
    this.#runLength = 0;
    if (outcome.kind === 'answered') {
      const { replies } = outcome;
      waiting.splice(0, replies.length).forEach((command, at) => {
        this.#receiver.deliverReply(command, replies[at] as SingleReply);
      });
    } else if (outcome.kind === 'cut') {
      for (const command of outcome.splitIndexes.flatMap((at) => waiting[at] ?? [])) command.beginsRun = true;
    } else {
      this.#byKey = new PerKeySerializer();
      for (const command of waiting.splice(0)) this.#startByKey(command);
      if (this.#runningCount === 0) this.#byKey = undefined;
    }
  }

  #startByKey(command: Command): void {
    const reply = this.startNow(command.work);
    if (reply instanceof Promise)
      void reply.then((reply) => {
        this.#receiver.deliverReply(command, reply);
        this.#receiver.onReplied();
      });
    else this.#receiver.deliverReply(command, reply);
  }

  /** Skips the work of a disconnected client, which may have resent it to another node. The reply is then `null`. */
  #runUnlessDisconnected(work: CommandWork): EncodedReply {
    return this.#client.budget.isConnectionClosed ? null : runAndEncodeReply(this.#client, work);
  }

  readonly #onDone = (): void => {
    if (--this.#runningCount > 0) return;
    this.#byKey = undefined;
    if (this.#waitingCommands.length === 0) return;
    this.startWaitingCommands();
    this.#receiver.onReplied();
  };
}

function outcomeOfReply(reply: EncodedReply): CommandRunOutcome | Promise<CommandRunOutcome> {
  return reply instanceof Promise ? reply.then(outcomeOfReply) : { kind: 'answered', replies: [reply] };
}

/** Whether the command only reads, in an eventual namespace, so that it usually needs no other node. */
function isLocalRead({ readOnlyKeyspace }: CommandWork): boolean {
  return readOnlyKeyspace !== undefined && !readOnlyKeyspace.seemsStrong;
}
