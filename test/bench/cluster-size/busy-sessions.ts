import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { SeededRandom } from '../../simulation/ports/seeded-random.ts';
import { type CountingCluster, optionsOf, VALUE } from './counting-cluster.ts';

const KEYS = 1_000;
const CALLS_PER_SECOND = 200;
const WARM_UP_MS = 3_000;
const MEASURED_MS = 3_000;
/** A call that takes longer has waited for another region. */
const SLOW_MS = 20;

interface Call {
  readonly tookMs: number;
  /** The stored size of the value that a put wrote. */
  readonly rowBytes: number | undefined;
}

/**
 * What an application server in each region gets, if all its users share one session. Half of the calls are puts, and all regions use the
 * same keys.
 */
export async function busySessions(cluster: CountingCluster, namespace: Namespace) {
  const calls = (await Promise.all(cluster.shape.regions.map((_name, at) => callsIn(cluster, namespace, at)))).flat();
  const sizes = calls.flatMap(({ rowBytes }) => rowBytes ?? []).sort((one, other) => one - other);
  return {
    busyRowBytes: sizes[Math.floor(sizes.length / 2)]!,
    busySlowPercent: (100 * calls.filter(({ tookMs }) => tookMs > SLOW_MS).length) / calls.length,
  };
}

/** Begins calls at a steady rate, without waiting for earlier ones, and returns those after the warm-up. */
async function callsIn(cluster: CountingCluster, namespace: Namespace, region: number): Promise<readonly Call[]> {
  const { time } = cluster;
  const random = new SeededRandom(region + 1);
  let session: string | undefined;
  const call = async (key: string, isPut: boolean): Promise<Call> => {
    const { keyValues, tokens } = cluster.routed(namespace, key, region);
    const [startedAtMs, options] = [time.nowMs, optionsOf({ level: 'session', session })];
    const { head } = await (isPut
      ? keyValues.put(namespace.name, key, VALUE, undefined, options)
      : keyValues.get(namespace.name, key, options));
    session = tokens.joinSessions([{ session: session ?? '' }, head]);
    const rowBytes = isPut ? cluster.rowOf(namespace, key, region)?.length : undefined;
    return { tookMs: time.nowMs - startedAtMs, rowBytes };
  };
  const calls: Promise<Call>[] = [];
  for (let at = 0; at < ((WARM_UP_MS + MEASURED_MS) * CALLS_PER_SECOND) / 1_000; at++) {
    calls.push(call(`key-${random.below(KEYS)}`, random.below(2) === 0));
    await time.sleep(1_000 / CALLS_PER_SECOND);
  }
  return (await Promise.all(calls)).slice((WARM_UP_MS * CALLS_PER_SECOND) / 1_000);
}
