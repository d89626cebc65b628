import type { Case } from './cases.ts';
import { differences, resultDifferences, show } from './differences.ts';
import { jsonOf, type Seen, type Step } from './steps.ts';
import type { Twin } from './twin.ts';

/** Steps begin at multiples of this time on both clusters. A TTL of one second then ends between two steps. */
const BEAT_MS = 400;
/** Nodes learn each other's use of a quota from pings. */
const QUOTA_SETTLE_MS = 2_000;

/** Plays a case on both clusters. Returns a report of the first step after which they differ, if there is one. */
export async function compare(twins: readonly [Twin, Twin], played: Case): Promise<string | undefined> {
  const onBoth = <Result>(act: (twin: Twin) => Promise<Result>) => Promise.all([act(twins[0]), act(twins[1])]);
  const settle = (): Promise<unknown> => {
    const waitMs = played.settings.quotaBytes ? QUOTA_SETTLE_MS : BEAT_MS / 2;
    const untilMs = Math.ceil((Math.max(...twins.map(({ nowMs }) => nowMs)) + waitMs) / BEAT_MS) * BEAT_MS;
    return onBoth((twin) => twin.sleepUntil(untilMs));
  };
  const history: string[] = [];
  const check = async (step: Step): Promise<readonly string[]> => {
    history.push(describe(step, twins[0].seen));
    const results = await onBoth((twin) => twin.play(step));
    history.push(`  => ${summarize(results[0])}`);
    await settle();
    return [
      ...(await onBoth((twin) => twin.takeTroubles())).flat(),
      ...resultDifferences(step, ...results),
      ...differences(...(await onBoth((twin) => twin.list())), 'listing'),
    ];
  };

  await onBoth((twin) => twin.begin(played));
  await settle();
  let found: readonly string[] = [];
  for (const step of played.steps) if (found.length === 0) found = await check(step);
  if (found.length === 0) found = differences(...(await onBoth((twin) => twin.inspect())), 'stored');
  await onBoth((twin) => twin.end());
  if (found.length === 0) return undefined;
  const { namespace, settings, entry } = played;
  return [`${namespace} ${JSON.stringify(settings)}, sent to ${entry}:`, ...history, ...found.slice(0, 8)].join('\n');
}

/** Shortens runs of one character, as in a key of the greatest length. */
function describe(step: Step, seen: Seen): string {
  const { key: _, ...action } = step;
  const text = jsonOf(action, seen).slice(0, 100_000);
  return text.replaceAll(/(.{1,9}?)\1{9,}/g, (run, unit) => `${unit}×${run.length / unit.length}`).slice(0, 900);
}

function summarize(result: unknown): string {
  const text = show(result).replaceAll(/\s+/g, ' ');
  return text.replace(/headers: \{.*?\}, /, '').slice(0, 300);
}
