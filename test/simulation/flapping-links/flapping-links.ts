// A link goes down and comes back again and again, while the route through a relay works all the time.

import { SeededRandom } from '../ports/seeded-random.ts';
import { VirtualTime } from '../ports/virtual-time.ts';
import { DialingNode, Route } from './routes.ts';

const PERIOD_MS_MAX = 60_000;
/** A shorter outage only delays requests, as a lost packet does. */
const DOWN_MS_MIN = 2_000;
const UP_MS_MIN = 500;
/** An outage of this length is noticed, and compared with a relay, while it lasts. */
const LONG_OUTAGE_MS = 7_000;
/** The outages that may harm requests. */
const OUTAGES_TO_LEARN = { long: 2, short: 5 };
const OUTAGES_JUDGED = 6;
/** How soon traffic is back on a link that has stopped failing, and on one that fails once much later. */
const RETURN_MS = { afterMany: 125_000, afterOne: 6_000 };
const FORGOTTEN_MS = 180_000;

export interface Flapping {
  readonly downMs: number;
  readonly upMs: number;
  readonly rttMs: number;
  readonly relayedRttMs: number;
  readonly resets: boolean;
}

export function runSeed(seed: number) {
  const random = new SeededRandom(seed);
  const period = (minMs: number): number => Math.round(minMs * (PERIOD_MS_MAX / minMs) ** random.share());
  const [downMs, upMs, rttMs] = [period(DOWN_MS_MIN), period(UP_MS_MIN), 1 + random.below(230)];
  return play({ downMs, upMs, rttMs, relayedRttMs: rttMs + random.below(230), resets: random.chance(0.3) }, random);
}

export async function play(flapping: Flapping, random: SeededRandom) {
  const { downMs, upMs, rttMs, relayedRttMs, resets } = flapping;
  const time = new VirtualTime();
  const direct = new Route(time, rttMs, resets);
  const node = new DialingNode(time, direct, new Route(time, relayedRttMs, false));
  const flap = async (outages: number): Promise<void> => {
    for (let left = outages; left > 0; left--) {
      node.story.push(`${Math.round(time.nowMs)} the link fails`);
      await direct.failFor(downMs * random.between(1, 1.2));
      await time.sleep(upMs * random.between(0.8, 1.2));
    }
  };
  const isDirectAfter = (ms: number) => time.sleep(ms).then(() => node.link && !node.link.via);
  const judge = async (): Promise<string | undefined> => {
    await time.sleep(random.between(5_000, 6_000));
    await flap(downMs >= LONG_OUTAGE_MS ? OUTAGES_TO_LEARN.long : OUTAGES_TO_LEARN.short);
    const { link } = node;
    await flap(OUTAGES_JUDGED);
    if (!link?.via || node.link !== link) return 'traffic does not stay on the relay';
    if (!(await isDirectAfter(RETURN_MS.afterMany))) return 'traffic does not return';
    await time.sleep(FORGOTTEN_MS);
    await direct.failFor(downMs);
    return (await isDirectAfter(RETURN_MS.afterOne)) ? undefined : 'old outages still count';
  };
  let isDone = false;
  const judged = judge().finally(() => {
    isDone = true;
  });
  await time.run(() => isDone);
  const finding = await judged;
  return { failure: finding ? { message: `${finding}: ${JSON.stringify(flapping)}`, story: node.story } : undefined };
}
