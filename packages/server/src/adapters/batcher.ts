import { PendingBatch } from '@meridian/core/base/pending-batch';
import type { Clock } from '../ports/clock.ts';

export interface BatcherOptions<Item, Result> {
  readonly clock: Pick<Clock, 'soon'>;
  /**
   * Sends a batch, and resolves with one result per item, in order. If it resolves with `undefined`, every item's result is `undefined`.
   */
  readonly send: (items: readonly Item[]) => Promise<readonly Result[] | undefined>;
  /** The maximum number of items per batch. Called when batches are sent. */
  readonly itemsMax: () => number;
  /** The maximum bytes per batch. A larger item is sent in a batch of its own. */
  readonly bytesMax?: number;
}

interface QueuedItem<Item, Result> {
  readonly item: Item;
  readonly bytes: number;
  readonly resolve: (result: Result | undefined) => void;
  readonly reject: (failure: unknown) => void;
}

/** Batches the requests of one event loop iteration, so that they share the cost of a round trip. */
export class Batcher<Item, Result> {
  readonly #options: BatcherOptions<Item, Result>;
  readonly #waiting = new PendingBatch<QueuedItem<Item, Result>[]>({
    create: () => [],
    schedule: (send) => this.#options.clock.soon(send),
    send: (waiting) => this.#sendAll(waiting),
  });

  constructor(options: BatcherOptions<Item, Result>) {
    this.#options = options;
  }

  /** Adds an item to the next batch, and resolves with the item's result. Rejects if that batch fails. */
  submit(item: Item, bytes = 0): Promise<Result | undefined> {
    return new Promise((resolve, reject) => {
      this.#waiting.open().push({ item, bytes, resolve, reject });
    });
  }

  #sendAll(waiting: readonly QueuedItem<Item, Result>[]): void {
    const { bytesMax = Number.POSITIVE_INFINITY } = this.#options;
    const itemsMax = this.#options.itemsMax();
    let from = 0;
    let bytes = 0;
    for (let at = 0; at < waiting.length; at++) {
      const itemBytes = (waiting[at] as QueuedItem<Item, Result>).bytes;
      if (at > from && (at - from >= itemsMax || bytes + itemBytes > bytesMax)) {
        this.#send(waiting.slice(from, at));
        from = at;
        bytes = 0;
      }
      bytes += itemBytes;
    }
    this.#send(from === 0 ? waiting : waiting.slice(from));
  }

  #send(batch: readonly QueuedItem<Item, Result>[]): void {
    this.#options.send(batch.map(({ item }) => item)).then(
      (results) => {
        for (let at = 0; at < batch.length; at++) (batch[at] as QueuedItem<Item, Result>).resolve(results?.[at]);
      },
      (failure: unknown) => {
        for (const { reject } of batch) reject(failure);
      },
    );
  }
}
