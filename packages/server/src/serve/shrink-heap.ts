import { executionAsyncResource } from 'node:async_hooks';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

type Collect = (options: { type: 'major'; execution: 'sync'; flavor: 'last-resort' }) => void;

/**
 * Frees the memory that only startup needed, such as compiled sources and schemas. This blocks for
 * about 80 ms, so call it before the node serves requests.
 * It also shrinks V8's young generation. That space is large (`--max-semi-space-size` in bin/node-flags), because with a small
 * one V8 spends a sixth of a write's time moving objects. Without this call, an idle node would keep 35 MB of it.
 */
export async function shrinkHeap(): Promise<void> {
  await keepTickShape();
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as Collect;
  setFlagsFromString('--no-expose-gc');
  collect({ type: 'major', execution: 'sync', flavor: 'last-resort' });
}

const keptTicks: object[] = [];

/**
 * Keeps one entry of Node's queue for `process.nextTick` alive. If the garbage collection removed all of them, V8 would
 * forget their hidden class, and the compiled `nextTick` would create later entries six times as slowly. That would
 * cost a tenth of a small write.
 */
function keepTickShape(): Promise<void> {
  return new Promise((resolve) => {
    process.nextTick(() => {
      if (keptTicks.length === 0) keptTicks.push(executionAsyncResource());
      resolve();
    });
  });
}
