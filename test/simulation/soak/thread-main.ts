import { setImmediate } from 'node:timers/promises';
import { parentPort } from 'node:worker_threads';
import { failureOf, importRunSeed, type Kind } from '../kinds.ts';

/** The thread that `SeedThread` starts. What a run throws ends the thread, and is reported as its error. */
parentPort?.on('message', ([kind, seed]: [Kind, number]) => void respond(kind, seed));

async function respond({ module, names }: Kind, seed: number): Promise<void> {
  const outcome = await (await importRunSeed(module))(seed, names);
  // Lets Node report a rejection that nobody handles, which would otherwise count against the next seed.
  await setImmediate();
  parentPort?.postMessage({ failure: failureOf(outcome), counts: outcome.counts });
}
