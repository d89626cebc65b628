import type { Client } from './client.ts';
import { CommandOrder } from './command-order.ts';
import { Output } from './output.ts';
import { bytesOf, encodeReply, type Single } from './replies.ts';
import { attempt, type Done, isAlone, type Work } from './work.ts';

/** The place of a command among the answers. */
interface Place {
  reply: Single | undefined;
}

/** The commands of one connection that have been read. They are answered in the order in which they came. */
export class Pipeline {
  /** Answers that can be sent. */
  readonly ready = new Output();
  readonly #client: Client;
  readonly #onProgress: () => void;
  readonly #order: CommandOrder;
  readonly #places: Place[] = [];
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
    this.#order = new CommandOrder(client);
    this.#onProgress = onProgress;
    this.#onFailure = onFailure;
  }

  get isIdle(): boolean {
    return this.#places.length === 0;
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
    const { length } = this.#places;
    const { door, budget, expectedBytes } = this.#client;
    if (this.#isAlone || length >= door.limits.pipelinedMax || budget.isSpent) return false;
    return this.heldBytes + length * expectedBytes < door.limits.connectionBytesMax;
  }

  /** `argumentBytes`: what the arguments of its command take in memory. If more commands `mayFollow` at once, call `begin` after the last. */
  add(work: Work, argumentBytes: number, mayFollow = false): void {
    const client = this.#client;
    // A client that has gone may have sent the same to another node.
    const answer = isAlone(work)
      ? this.#alone(() => (client.budget.isGone ? null : attempt(client, work)))
      : this.#order.add(work, mayFollow);
    if (!(answer instanceof Promise) && this.isIdle) {
      encodeReply(answer, client.protocol, this.ready);
      return;
    }
    const place: Place = { reply: undefined };
    this.#places.push(place);
    if (!(answer instanceof Promise)) {
      this.#fill(place, answer);
      return;
    }
    const bytes = argumentBytes + (work.bytes ?? 0);
    this.#bytes += bytes;
    void answer.then((reply) => {
      if (client.budget.isGone) return;
      try {
        this.#fill(place, reply);
        this.#bytes -= bytes;
        client.expectedBytes = Math.max(bytesOf(reply), client.expectedBytes >>> 1);
        this.#advance();
      } catch (thrown) {
        this.#onFailure(thrown);
      }
    }, this.#onFailure);
  }

  begin(): void {
    this.#order.begin();
  }

  #fill(place: Place, reply: Single): void {
    place.reply = reply;
    this.#bytes += bytesOf(reply);
  }

  #alone(start: () => Done): Done {
    this.#isAlone = true;
    if (this.isIdle) {
      const answer = start();
      this.#isAlone = answer instanceof Promise;
      return answer;
    }
    return new Promise((resolve) => {
      this.#onIdle = () => resolve(start());
    });
  }

  #advance(): void {
    const places = this.#places;
    for (let reply = places[0]?.reply; reply !== undefined; reply = places[0]?.reply) {
      places.shift();
      encodeReply(reply, this.#client.protocol, this.ready);
      this.#bytes -= bytesOf(reply);
    }
    if (places.length === 0) {
      this.#isAlone = false;
      this.#onEmpty?.();
    }
    if (places.length === 1 && this.#onIdle) {
      this.#onIdle();
      this.#onIdle = undefined;
    }
    this.#onProgress();
  }

  /** Lets go of the answers, once nobody can get them. */
  clear(): void {
    this.#places.length = 0;
    this.#onIdle = undefined;
    while (this.ready.bytes > 0) this.ready.take();
  }
}
