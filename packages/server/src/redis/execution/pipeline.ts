import { appended } from '@meridian/core/base/appended';
import type { Client } from '../client.ts';
import { ReplyOutput } from '../protocol/output.ts';
import { bytesOf, encodeReply, type SingleReply } from '../protocol/replies.ts';
import { CommandOrder, type WaitingCommand } from './command-order.ts';
import { attempt, type CommandWork, type EncodedReply, isAlone } from './work.ts';

/** The place of a command among the answers. */
interface ReplySlot extends WaitingCommand {
  reply: SingleReply | undefined;
  /** What the command holds in memory until it is answered. */
  readonly bytes: number;
}

/** The commands of a connection that wait for its earlier ones. */
export type Backlog = Pick<CommandOrder<WaitingCommand>, 'watch' | 'rejectOverdue'>;

/** The commands of one connection that have been read. They are answered in the order in which they came. */
export class Pipeline {
  /** Answers that can be sent. */
  readonly ready = new ReplyOutput();
  readonly #client: Client;
  readonly #onProgress: () => void;
  readonly #order: CommandOrder<ReplySlot>;
  #slots: ReplySlot[] = [];
  /** Of running commands, and of answers that wait for earlier ones. */
  #bytes = 0;
  #isAlone = false;
  /** Begins work that has waited to be alone. */
  #onIdle: (() => void) | undefined;
  #onEmpty: (() => void) | undefined;
  readonly #onFailure: (thrown: unknown) => void;

  /** `onProgress` is called when a command ends that had to wait, and `onFailure` if its answer cannot be given. */
  constructor(client: Client, onProgress: () => void, onFailure: (thrown: unknown) => void) {
    this.#client = client;
    this.#order = new CommandOrder(client, {
      answer: (slot, reply) => this.#reply(slot, reply),
      onReplied: this.#onReplied,
    });
    this.#onProgress = onProgress;
    this.#onFailure = onFailure;
  }

  get backlog(): Backlog {
    return this.#order;
  }

  get isIdle(): boolean {
    return this.#slots.length === 0;
  }

  /** For a pipeline that is not idle, and gets no further commands meanwhile. */
  untilIdle(): Promise<void> {
    return new Promise((resolve) => {
      this.#onEmpty = resolve;
    });
  }

  get heldBytes(): number {
    return this.#bytes + this.ready.bytes + this.#client.budget.gatheredBytes;
  }

  /** Whether another command may begin. */
  get hasRoom(): boolean {
    const { length } = this.#slots;
    const { frontEnd, budget, expectedBytes } = this.#client;
    if (this.#isAlone || length >= frontEnd.limits.pipelinedMax || budget.isSpent) return false;
    return this.heldBytes + length * expectedBytes < frontEnd.limits.connectionBytesMax;
  }

  /** `argumentBytes`: what the arguments of its command take in memory. If more commands `mayFollow` at once, call `begin` after the last. */
  add(work: CommandWork, argumentBytes: number, mayFollow = false): void {
    const client = this.#client;
    const bytes = argumentBytes + (work.bytes ?? 0);
    const mustBeAlone = isAlone(work);
    if (!mustBeAlone && this.#order.mustWait(work, mayFollow)) {
      this.#order.enqueue(this.#slotFor(work, bytes));
      return;
    }
    // A client that has gone may have sent the same to another node.
    const reply = mustBeAlone
      ? this.#alone(() => (client.budget.isGone ? null : attempt(client, work)))
      : this.#order.start(work);
    if (reply instanceof Promise) {
      const slot = this.#slotFor(work, bytes);
      reply.then((reply) => {
        this.#reply(slot, reply);
        this.#onReplied();
      }, this.#onFailure);
    } else if (this.isIdle) encodeReply(reply, client.protocol, this.ready);
    else this.#fill(this.#slotFor(work, 0), reply);
  }

  begin(): void {
    this.#order.begin();
    this.#advance();
  }

  #slotFor(work: CommandWork, bytes: number): ReplySlot {
    const slot = { work, beginsRun: false, waitedMs: 0, reply: undefined, bytes };
    this.#slots = appended(this.#slots, slot);
    this.#bytes += bytes;
    return slot;
  }

  #reply(slot: ReplySlot, reply: SingleReply): void {
    const client = this.#client;
    if (client.budget.isGone) return;
    this.#fill(slot, reply);
    client.expectedBytes = Math.max(bytesOf(reply), client.expectedBytes >>> 1);
  }

  #fill(slot: ReplySlot, reply: SingleReply): void {
    slot.reply = reply;
    this.#bytes += bytesOf(reply) - slot.bytes;
  }

  readonly #onReplied = (): void => {
    if (this.#client.budget.isGone) return;
    this.#advance();
    this.#onProgress();
  };

  #alone(start: () => EncodedReply): EncodedReply {
    this.#isAlone = true;
    if (this.isIdle) {
      const reply = start();
      this.#isAlone = reply instanceof Promise;
      return reply;
    }
    return new Promise((resolve) => {
      this.#onIdle = () => resolve(start());
    });
  }

  /** Encodes the answers that no longer wait for an earlier one. */
  #advance(): void {
    const slots = this.#slots;
    let count = 0;
    try {
      for (let reply = slots[0]?.reply; reply !== undefined; reply = slots[++count]?.reply) {
        encodeReply(reply, this.#client.protocol, this.ready);
        this.#bytes -= bytesOf(reply);
      }
      if (count === 0) return;
      slots.splice(0, count);
      if (slots.length === 0) {
        this.#isAlone = false;
        this.#onEmpty?.();
      }
      if (slots.length === 1 && this.#onIdle) {
        this.#onIdle();
        this.#onIdle = undefined;
      }
    } catch (thrown) {
      this.#onFailure(thrown);
    }
  }

  /** Lets go of the answers, once nobody can get them. */
  clear(): void {
    this.#slots.length = 0;
    this.#onIdle = undefined;
    while (this.ready.bytes > 0) this.ready.take();
  }
}
