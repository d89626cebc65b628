// The plan of a restore says what it will change, and what it leaves out.

import { deepStrictEqual, doesNotReject, match, ok } from 'node:assert';
import { countKeyChanges } from '@meridian/server/restore/plan/key-changes';
import { advisedBy, ask, restoredBy } from '../backups/advised-operator.ts';
import { restoreAndJudge } from '../backups/nothing-in-silence.ts';
import { Operator } from '../backups/operator.ts';
import { callsOf, sourceOf } from '../backups/simulated-restore.ts';

const WHOLE = { kind: 'namespace', namespace: 'default' } as const;

/** `null` deletes a key. */
async function write(
  operator: Operator,
  values: Readonly<Record<string, string | null>>,
  ttlSeconds: number | null = null,
) {
  const { keyValues } = operator.cluster.alive[0]!.process!.node.service;
  for (const [key, text] of Object.entries(values)) {
    const options = operator.requests.options('eventual');
    const value = { body: Buffer.from(text ?? ''), contentType: 'text/plain', ttlSeconds };
    await operator.run<unknown>(
      text === null
        ? keyValues.delete('default', key, undefined, options)
        : keyValues.put('default', key, value, undefined, options),
    );
  }
}

export async function planCountsLiveKeys(): Promise<void> {
  const operator = new Operator(1);
  await operator.heal();
  await write(operator, { 'a:same': '1', 'a:changed': '1', 'a:deleted': '1', 'b:changed': '1' });
  await write(operator, { 'a:expired': '1' }, 3);
  await operator.backUp(0);
  await operator.wait(4_000);
  for (const wanted of [
    { ...WHOLE, kind: 'keys', prefix: 'a:', replace: false },
    { ...WHOLE, kind: 'keys', prefix: 'a:', replace: true },
    { ...WHOLE, kind: 'copy', prefix: '', as: 'copy' },
    WHOLE,
    { kind: 'all', replaces: true },
  ] as const) {
    await write(operator, { 'a:changed': '2', 'a:deleted': null, 'a:new': '2', 'b:changed': '2', 'b:new': '2' });
    await operator.settle();
    await doesNotReject(restoreAndJudge(operator, sourceOf(operator.cluster), wanted));
  }
}

export async function planGoesOnWithoutCounts(): Promise<void> {
  const operator = new Operator(1);
  const { members } = operator.cluster;
  await operator.heal();
  await write(operator, { a: '1' });
  await operator.backUp(0);
  const cluster = callsOf(members[0]!, operator.cluster, operator.requests);
  const { plan } = await ask({ source: sourceOf(operator.cluster), wanted: WHOLE, cluster });
  ok(plan);
  const count = async (signal: AbortSignal) =>
    (await countKeyChanges(plan, { cluster, nowMs: operator.nowMs, signal })).get('default');
  const late = await count(AbortSignal.abort());
  operator.stop(members.slice(1));
  const withoutQuorum = await count(new AbortController().signal);
  await plan.rows.close();
  deepStrictEqual([late, withoutQuorum], [{ notCounted: 'slow' }, { notCounted: 'unreadable' }]);
}

/** A store backs up its last writes, and loses its disk. A key is then deleted, so that only the old disk's copy has it. */
async function afterNewDisk(isAlone: boolean, seed: number): Promise<Operator> {
  const operator = new Operator(seed);
  const { cluster } = operator;
  const [member, ...others] = cluster.members;
  await operator.heal();
  await write(operator, { changed: '1', deleted: '1', old: '1' });
  await operator.settle();
  if (isAlone) operator.stop(others);
  await write(operator, { added: '2', changed: '2', deleted: null });
  await operator.wait(1_000);
  await operator.backUp(0);
  cluster.replaceDisk(member!);
  await operator.settle();
  await write(operator, { later: '3', old: null });
  await operator.wait(8_000);
  await operator.backUp(0);
  return operator;
}

export async function planNamesWritesOfReplacedDisk(): Promise<void> {
  for (const seed of [1, 2]) {
    const operator = await afterNewDisk(true, seed);
    const latest = () => ({ source: sourceOf(operator.cluster), wanted: WHOLE });
    const { values, notes } = await restoredBy(latest());
    deepStrictEqual(values, { changed: '1', deleted: '1', later: '3' });
    match(notes, /writes of 3 keys \("added", "changed", "deleted"\)/);
    const advised = [];
    for (const command of advisedBy(notes, latest())) advised.push((await restoredBy(command)).values);
    deepStrictEqual(advised, [
      { added: '2', changed: '2', later: '3' },
      { added: '2', changed: '2', old: '1' },
    ]);

    await write(operator, { added: '2', changed: '2', deleted: null });
    await operator.backUp(0);
    deepStrictEqual((await restoredBy(latest())).notes, '');
  }
}

export async function planIgnoresHarmlessNewDisk(): Promise<void> {
  const { cluster } = await afterNewDisk(false, 1);
  deepStrictEqual(await restoredBy({ source: sourceOf(cluster), wanted: WHOLE }), {
    values: { added: '2', changed: '2', later: '3' },
    notes: '',
  });
}
