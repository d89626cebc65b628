import { deepStrictEqual } from 'node:assert';
import { tmpdir } from 'node:os';
import { readBackup } from '@meridian/server/restore/read/read-backup';
import { observerOf, range, textRecord, writeSegment } from '../../../packages/server/src/restore/segments.testing.ts';
import { SimulatedTarget } from '../ports/simulated-target.ts';
import { EPOCH_MS } from '../ports/virtual-time.ts';

/** Only one store has the keys, so no other copy makes up for what the reader leaves out. */
export async function restoreReadsPastDamagedObject(): Promise<void> {
  const backup = new SimulatedTarget();
  for (const [at, key] of ['before', 'damaged', 'after'].entries()) {
    const segment = { copy: EPOCH_MS, atMs: EPOCH_MS + at, ...range(at, at + 1) };
    const name = await writeSegment(backup, segment, { [key]: textRecord(key) });
    if (key === 'damaged') backup.corrupt.add(name);
  }
  const source = { backup, nowMs: EPOCH_MS + 1_000, scratchDirectory: tmpdir() };
  const { rows } = await readBackup(source, () => true, observerOf());
  try {
    const keys: string[] = [];
    for (const namespace of await rows.namespaces()) for await (const { key } of rows.keys(namespace)) keys.push(key);
    deepStrictEqual({ keys, broken: [...rows.storesWithCorruptCopy] }, { keys: ['after', 'before'], broken: ['us'] });
  } finally {
    await rows.close();
  }
}
