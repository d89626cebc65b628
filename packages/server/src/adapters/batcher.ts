import { PendingBatch } from '@meridian/core/base/pending-batch';
import type { Clock } from '../ports/clock.ts';

export interface BatcherOptions<Item, Answer> {
  readonly clock: Pick<Clock, 'soon'>;
  /** Sends a batch, and resolves with one answer for each item, in order. Resolving with `undefined` gives every item that answer. */
  readonly send: (items: readonly Item[]) => Promise<readonly Answer[] | undefined>;
  /** How many items one batch may have. Called when batches are sent. */
  readonly itemsMax: () => number;
  /** The most bytes in one batch. A single item that is larger is sent in a batch of its own. */
  readonly bytesMax?: number;
}

interface Waiting<Item, Answer> {
  readonly item: Item;
  readonly bytes: number;
  readonly resolve: (answer: Answer | undefined) => void;
  readonly reject: (failure: unknown) => void;
}

/** Sends the requests of one turn of the event loop together, so that they share the cost of a round trip. */
export class Batcher<Item, Answer> {
  readonly #options: BatcherOptions<Item, Answer>;
  readonly #waiting = new PendingBatch<Waiting<Item, Answer>[]>({
    create: () => [],
    schedule: (send) => this.#options.clock.soon(send),
    send: (waiting) => this.#sendAll(waiting),
  });

  constructor(options: BatcherOptions<Item, Answer>) {
    this.#options = options;
  }

  /** Adds an item to the next batch, and resolves with its answer. Rejects if that batch fails. */
  ask(item: Item, bytes = 0): Promise<Answer | undefined> {
    return new Promise((resolve, reject) => {
      this.#waiting.open().push({ item, bytes, resolve, reject });
    });
  }

  #sendAll(waiting: readonly Waiting<Item, Answer>[]): void {
    const { bytesMax = Number.POSITIVE_INFINITY } = this.#options;
    const itemsMax = this.#options.itemsMax();
    let from = 0;
    let bytes = 0;
    for (let at = 0; at < waiting.length; at++) {
      const next = (waiting[at] as Waiting<Item, Answer>).bytes;
      if (at > from && (at - from >= itemsMax || bytes + next > bytesMax)) {
        this.#send(waiting.slice(from, at));
        from = at;
        bytes = 0;
      }
      bytes += next;
    }
    this.#send(from === 0 ? waiting : waiting.slice(from));
  }

  #send(batch: readonly Waiting<Item, Answer>[]): void {
    this.#options.send(batch.map(({ item }) => item)).then(
      (answers) => {
        for (let at = 0; at < batch.length; at++) (batch[at] as Waiting<Item, Answer>).resolve(answers?.[at]);
      },
      (failure: unknown) => {
        for (const { reject } of batch) reject(failure);
      },
    );
  }
}
