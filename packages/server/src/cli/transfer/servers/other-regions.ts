// Lets an import from Redis or etcd confirm that its writes and deletes have been replicated to the other regions.

import type { MeridianClient } from '@meridian/client/client';
import { errorLine } from '../../failure-text.ts';

/** A region counts as behind if none of the awaited items has arrived there for this long. */
const STALL_TIMEOUT_MS = 30_000;
const POLL_MS = 250;

/** A region other than the one that receives the import. Its client reads only what has been replicated there. */
export class OtherRegion {
  readonly name: string;
  /** Why the region cannot be confirmed to have the import. Once this is set, the region is not queried again. */
  problem: string | undefined;
  readonly #client: MeridianClient;
  readonly #pause: (ms: number) => Promise<unknown>;
  #lastProgressAtMs = Number.NEGATIVE_INFINITY;

  constructor(name: string, client: MeridianClient, pause: (ms: number) => Promise<unknown>) {
    this.name = name;
    this.#client = client;
    this.#pause = pause;
  }

  /** Waits for the items to be replicated, while there is progress. `findMissing` returns those the region lacks. */
  async waitUntilReplicated<Item>(
    items: readonly Item[],
    findMissing: (client: MeridianClient, candidates: readonly Item[]) => Promise<readonly Item[]>,
  ): Promise<void> {
    const beganAtMs = performance.now();
    for (let pendingItems = items; pendingItems.length > 0 && this.problem === undefined;) {
      const stillMissing = await findMissing(this.#client, pendingItems).catch((error: unknown) => {
        this.problem ??= `could not be queried: ${errorLine(error)}`;
        return [];
      });
      if (stillMissing.length < pendingItems.length) this.#lastProgressAtMs = performance.now();
      if (performance.now() - Math.max(beganAtMs, this.#lastProgressAtMs) > STALL_TIMEOUT_MS)
        this.problem ??= 'lacks some of the imported changes and is not catching up';
      pendingItems = stillMissing;
      if (pendingItems.length > 0) await this.#pause(POLL_MS);
    }
  }
}
