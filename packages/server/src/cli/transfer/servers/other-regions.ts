import type { MeridianClient } from '@meridian/client/client';
import { errorLine } from '../../failure-text.ts';

/** A region counts as behind once nothing that is awaited has arrived there for so long. */
const STALL_TIMEOUT_MS = 30_000;
const POLL_MS = 250;

/** Another region than the one that takes the import. Its client reads only what has arrived there. */
export class OtherRegion {
  readonly name: string;
  /** Why it cannot be said to have the import. It is asked no more then. */
  problem: string | undefined;
  readonly #client: MeridianClient;
  readonly #pause: (ms: number) => Promise<unknown>;
  #arrivedAtMs = Number.NEGATIVE_INFINITY;

  constructor(name: string, client: MeridianClient, pause: (ms: number) => Promise<unknown>) {
    this.name = name;
    this.#client = client;
    this.#pause = pause;
  }

  /** Waits for as long as some of these arrive. `missing` says which of them the region lacks. */
  async waitUntilReplicated<Awaited>(
    all: readonly Awaited[],
    missing: (client: MeridianClient, some: readonly Awaited[]) => Promise<readonly Awaited[]>,
  ): Promise<void> {
    const beganAtMs = performance.now();
    for (let left = all; left.length > 0 && this.problem === undefined; ) {
      const still = await missing(this.#client, left).catch((error: unknown) => {
        this.problem ??= `could not be asked: ${errorLine(error)}`;
        return [];
      });
      if (still.length < left.length) this.#arrivedAtMs = performance.now();
      if (performance.now() - Math.max(beganAtMs, this.#arrivedAtMs) > STALL_TIMEOUT_MS)
        this.problem ??= 'lacks some of the import, and does not catch up';
      left = still;
      if (left.length > 0) await this.#pause(POLL_MS);
    }
  }
}
