import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { SeededRandom } from '../../simulation/ports/seeded-random.ts';
import { RecordedDisk } from './recorded-disk.ts';
import type { Survivors } from './recorded-files.ts';
import { type StoreCommand, StoreProcess } from './store-process.ts';
import { readCalls, recordingTo, type SystemCall } from './system-calls.ts';

/** Frequent flushes, so that LevelDB takes rows all the time. */
export const FREQUENT_FLUSHES = { rowsMax: 40, segmentBytes: 64 * 1024 };
const UPDATES_BEFORE_KILL = 200;

export interface Recording {
  readonly disk: RecordedDisk;
  /** Of one process after another. */
  readonly calls: readonly (readonly SystemCall[])[];
  /** Reported before the first call. */
  readonly acknowledged: readonly string[];
}

/**
 * Records what processes do to the store `storeName` in a directory. Each gets its commands. Then it updates the store until
 * it is killed; only the last one ends in order.
 */
export async function record(
  directory: string,
  storeName: string,
  processes: readonly (readonly StoreCommand[])[],
  acknowledged: readonly string[] = [],
): Promise<Recording> {
  const disk = new RecordedDisk(directory);
  const traceFile = `${directory}.trace`;
  const calls: (readonly SystemCall[])[] = [];
  for (const commands of processes) {
    const under = recordingTo(traceFile);
    const store = new StoreProcess({ path: join(directory, storeName), storeName, limits: FREQUENT_FLUSHES, under });
    const opened = await store.opened;
    if (opened !== 'opened') throw new Error(opened);
    for (const command of commands) {
      const { failure, message } = await store.ask(command);
      if (failure) throw new Error(`${command.do} failed: ${message}`);
    }
    if (calls.length < processes.length - 1) await store.killUnderLoad(UPDATES_BEFORE_KILL);
    else await store.stop();
    calls.push(readCalls(traceFile));
  }
  rmSync(traceFile);
  return { disk, calls, acknowledged };
}

/** Calls before which it matters whether the power is lost: they are rare, or end what others have begun. */
const MOMENTS = /sync|rename|unlink|mkdir|truncate|pwrite/;

/**
 * Loses the power so many times. `check` gets the directory that is left each time, and what was acknowledged before.
 * @throws when the power was lost, if `check` failed
 */
export async function losePower(
  { disk, calls, acknowledged }: Recording,
  times: number,
  random: SeededRandom,
  check: (directory: string, acknowledged: readonly string[]) => Promise<void>,
): Promise<void> {
  const reported = [...acknowledged];
  const moments = calls.flat().filter(({ name }) => MOMENTS.test(name));
  const losses = Array.from({ length: times }, () => random.pick(moments));
  const directory = `${disk.path}-left`;
  for (const ofProcess of calls) {
    disk.beginProcess();
    for (const call of ofProcess) {
      for (const { name } of losses.filter((loss) => loss === call)) {
        const kept = random.pick(Object.keys(KEPT) as (keyof typeof KEPT)[]);
        disk.afterLoss(directory, KEPT[kept](disk.calls, random));
        await check(directory, reported).catch((cause: unknown) => {
          throw new Error(
            `after a power loss before call ${disk.calls} (${name}), with ${kept} of what was not synced`,
            {
              cause,
            },
          );
        });
        rmSync(directory, { recursive: true });
      }
      disk.take(call);
      if (call.name === 'write' && call.args[0] === '1') reported.push(...reportedIn(String(call.args[1])));
    }
  }
}

/** What a disk may have of that which was not synced. */
const KEPT = {
  nothing: () => ({ journaledUpTo: () => 0, writes: () => 0 }),
  everything: () => ({ journaledUpTo: () => Number.POSITIVE_INFINITY, writes: (count) => count }),
  'any sectors': (_calls, random) => ({
    journaledUpTo: () => Number.POSITIVE_INFINITY,
    writes: (count) => random.below(count + 1),
  }),
  'any sectors, and not all names of one folder,': (calls, random) => {
    let directories = random.below(5);
    const behind = random.pick([0, calls - random.below(50)]);
    return {
      journaledUpTo: () => (directories-- === 0 ? behind : Number.POSITIVE_INFINITY),
      writes: (count) => random.below(count + 1),
    };
  },
} satisfies Record<string, (calls: number, random: SeededRandom) => Survivors>;

function reportedIn(output: string): string[] {
  const lines = output.trimEnd().split('\n');
  return lines.flatMap((line) => (JSON.parse(line) as { readonly wrote?: string }).wrote ?? []);
}
