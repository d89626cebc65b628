import { tmpdir } from 'node:os';
import type { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import type { Warning } from '../../restore/contract/dependencies.ts';
import { readBackup } from '../../restore/read/read-backup.ts';

const FAR_FUTURE_MS = 4e12;
const SILENT = { warn: async () => {}, progress: () => ({ update: () => {}, stop: () => {} }) };

/** Whether a restore is sure of the keys of `bank` with this prefix. @throws RestoreRejected */
export async function isSureOf(backup: SimulatedTarget, prefix: string, allowsMissing = false): Promise<boolean> {
  const { rows, checkNamespace } = await readBackup(
    { backup, allowsMissing, nowMs: FAR_FUTURE_MS, scratchDirectory: tmpdir() },
    (_namespace, key) => key.startsWith(prefix),
    SILENT,
  );
  try {
    return await checkNamespace((await rows.namespaces()).find(({ name }) => name === 'bank')!);
  } finally {
    await rows.close();
  }
}

/** The numbers that a restore puts into the namespace `bank`, and the kinds of its warnings. */
export async function restored(backup: SimulatedTarget, atMs?: number, prefix = '') {
  const warnings: Warning['kind'][] = [];
  const { rows } = await readBackup(
    { backup, atMs, nowMs: FAR_FUTURE_MS, scratchDirectory: tmpdir() },
    (_namespace, key) => key.startsWith(prefix),
    { warn: async ({ kind }) => void warnings.push(kind), progress: () => ({ update: () => {}, stop: () => {} }) },
  );
  const balances: Record<string, number> = {};
  for (const bank of (await rows.namespaces()).filter(({ name }) => name === 'bank'))
    for await (const { key, values } of rows.keys(bank)) balances[key] = Number(Buffer.from(values[0]?.body ?? []));
  await rows.close();
  return { balances, warnings };
}

/** The keys of `bank` for which a restore brings back idempotency keys. */
export async function keysWithRestoredRequests(backup: SimulatedTarget): Promise<readonly string[]> {
  const { rows } = await readBackup({ backup, nowMs: FAR_FUTURE_MS, scratchDirectory: tmpdir() }, () => true, SILENT);
  const keys: string[] = [];
  for (const bank of (await rows.namespaces()).filter(({ name }) => name === 'bank'))
    for await (const { key, past } of rows.records(bank)) if (past?.requests.length) keys.push(key);
  await rows.close();
  return keys;
}
