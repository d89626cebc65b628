import { type HeldLock, type MeridianClient, MeridianRequestError } from '@meridian/client';
import type { Finding } from '../../../histories/finding.ts';
import type { SimulatedCluster } from '../../cluster/simulated-cluster.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import { completionOf, type Ended } from './outcomes.ts';

const KEY = 'the-lock';
const TTL_SECONDS = 6;
const WAIT_MS = 2_000;
/** The longer one needs a renewal. */
const HELD_MS = [50, 50, 2_000];

/** A lock that all clients want. It never has two holders, and its fences rise. */
export class ContendedLock {
  readonly #namespace: string;
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #findings: Finding[] = [];
  #last: { readonly lock: HeldLock; isWorking: boolean } | undefined;

  constructor(namespace: string, cluster: SimulatedCluster, random: SeededRandom) {
    this.#namespace = namespace;
    this.#cluster = cluster;
    this.#random = random;
  }

  async call(db: MeridianClient): Promise<Ended> {
    const options = { namespace: this.#namespace, ttlSeconds: TTL_SECONDS, waitMs: WAIT_MS };
    const locking = db
      .lock(KEY, options, (lock) => this.#hold(lock))
      .catch((error: unknown) => {
        if (!(error instanceof MeridianRequestError && error.code === 'LOCK_BUSY')) throw error;
      });
    return { ...(await completionOf(locking)), call: 'lock', key: KEY };
  }

  findings(): readonly Finding[] {
    return this.#findings;
  }

  async #hold(lock: HeldLock): Promise<void> {
    const [last, own] = [this.#last, { lock, isWorking: true }];
    if (last?.isWorking && !last.lock.signal.aborted) this.#report(lock, 'while another client holds it');
    else if (last && lock.fence <= last.lock.fence) this.#report(lock, `after fence ${last.lock.fence}`);
    this.#last = own;
    await this.#cluster.time.sleep(this.#random.pick(HELD_MS));
    own.isWorking = false;
  }

  #report({ fence }: HeldLock, when: string): void {
    const cluster = this.#cluster;
    if (cluster.excusesByClock('expired-early')) return;
    const text = `it is taken with fence ${fence} at ${Math.round(cluster.time.nowMs)} ms, ${when}`;
    this.#findings.push({ check: 'lock', key: KEY, text });
  }
}
