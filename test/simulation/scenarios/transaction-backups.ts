// Rule 11 of docs/internals/transactions.md: transactions meet a backup whose stores are copied at different moments.

import { deepStrictEqual } from 'node:assert';
import { IDEMPOTENCY_RECORD_PREFIX } from '@meridian/core/consensus/transactions/idempotency-records';
import { hasMarkers } from '@meridian/core/consensus/transactions/markers';
import type { CutStep } from '@meridian/core/protocol/calls/operations';
import type { Message } from '@meridian/core/protocol/messages';
import { carries } from '@meridian/core/protocol/messages.testing';
import { keysWithRestoredRequests, restored } from '../../../packages/server/src/node/backup/snapshots.testing.ts';
import { optionsOf } from '../../../packages/server/src/node/cluster.testing.ts';
import { isChosenNotice } from '../../../packages/server/src/node/strong/registers/register-messages.testing.ts';
import { put, transact } from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { isAbout, onStage, type Stage } from './stage.testing.ts';

/** The leader of cuts is the first node by name. */
const LEADER = 'ap-1';
/** How long a store's copy may be held up. The leader waits for it a little longer. */
const LATE_MS = 1_000;

function isStep(message: Message, step: CutStep): boolean {
  return carries(message, 'cut') && message.call.step === step;
}

/** Plays a scenario that starts a backup. Returns `a` and `b` as a restore of the first cut shows them, and checks its number of idempotency records. */
async function restoredAfter(
  play: (stage: Stage) => Promise<void>,
  records = 0,
): Promise<readonly (number | undefined)[]> {
  let played!: Stage;
  await onStage(async (stage) => {
    played = stage;
    const { simulated } = stage.cluster;
    await transact(stage.cluster, 'eu-1', [put(stage.a, 1), put(stage.b, 1)]);
    await stage.cluster.settle();
    await play(stage);
    stage.lose(({ message }) => isStep(message, 'prepare'));
    const ends = () => [...simulated.backups.objects.keys()].filter((name) => name.includes('-cut.'));
    await stage.until('all stores are in the cut', () => ends().length === simulated.members.length);
  });
  const { balances, warnings } = await restored(played.cluster.simulated.backups);
  if (warnings.length > 0) throw new Error(`the restore has not used the cut: ${warnings.join(', ')}`);
  deepStrictEqual((await keysWithRestoredRequests(played.cluster.simulated.backups)).length, records);
  return [balances[played.a], balances[played.b]];
}

/** The options of a transaction whose idempotency record has this store among its replicas. */
function withRecordAt(stage: Stage, store: string) {
  const record = stage.keyAt(store, IDEMPOTENCY_RECORD_PREFIX);
  return { conditions: { idempotencyKey: record.slice(IDEMPOTENCY_RECORD_PREFIX.length) } };
}

async function startBackup({ cluster }: Stage): Promise<void> {
  await cluster.node(LEADER).service.backups.start({ target: 'file:///backups' }, optionsOf());
}

/** Starts a backup, and returns when only its cut is missing. The result lets the cut begin. */
async function untilCutIsDue(stage: Stage): Promise<() => void> {
  const cut = stage.holdUp(({ message }) => isStep(message, 'prepare'));
  const asking = new Set<string>();
  stage.observe(({ from, message }) => isStep(message, 'lead-now') && asking.add(from));
  await startBackup(stage);
  await stage.until('the first copies are done', () => asking.size === 3);
  return cut.end;
}

/** Returns when all stores are held, and all but the `late` ones have read their last page. The result lets the late ones go on. */
async function untilCopiedExcept(stage: Stage, late: readonly string[], begin: () => unknown): Promise<() => void> {
  const waiting = stage.holdUp(({ to, message }) => isStep(message, 'copy') && late.includes(to));
  const copying = new Set<string>();
  stage.observe(({ from, to, message }) => {
    if (message.kind === 'request' && isStep(message, 'copy')) copying.add(`${to} ${message.id}`);
    if (message.kind === 'response' && to === LEADER) copying.delete(`${from} ${message.id}`);
  });
  await begin();
  await stage.until('the early stores are copied', () => waiting.count === late.length && copying.size === 0);
  return waiting.end;
}

/** At the cut, `a` has its new value, and `b` and the idempotency record have only their intents. */
export async function backupOfAnIntent(): Promise<void> {
  const values = await restoredAfter(async (stage) => {
    const { cluster, a, b } = stage;
    stage.lose(({ message }) => carries(message, 'resolve'));
    await transact(cluster, 'us-1', [put(a, 2), put(b, 2)], withRecordAt(stage, 'us-1'));
    stage.lose(({ message }) => isAbout(message, b));
    await stage.until('a has the note', async () => (await stage.accepted('eu-1', a))?.markers?.commitMarkers.length);
    await startBackup(stage);
  }, 1);
  deepStrictEqual(values, [2, 2]);
}

/** A transaction commits when all replicas of `b` are copied, but us-1 is not. If it can be resolved, a single write of `a` follows. */
export async function lateCopyOfOneStore(): Promise<void> {
  const values = await restoredAfter(async (stage) => {
    const { cluster, a, b } = stage;
    const notices = stage.lose(({ message }) => message.kind === 'decided' && message.resolved.length > 0);
    const goOn = await untilCopiedExcept(stage, ['us-1'], () => startBackup(stage));
    const writing = transact(cluster, 'eu-1', [put(a, 2), put(b, 2)]).then(async () => {
      if (await stage.comesWithin(LATE_MS, () => notices.count > 0)) await stage.write('eu-1', a, 3);
    });
    await stage.comesWithin(LATE_MS, async () => (await stage.acceptedNumber('us-1', a)) === 3);
    goOn();
    await writing;
  });
  deepStrictEqual(values, [1, 1]);
}

/** ap-1 is copied while it lacks the deletion of `b`. Then it learns of it, and so agrees that the others remove `b` before their copies. */
export async function removalBetweenCopies(): Promise<void> {
  const values = await restoredAfter(async (stage) => {
    const { cluster, a, b } = stage;
    const cut = await untilCutIsDue(stage);
    const missed = stage.holdUp(({ to, message }) => to === LEADER && (isAbout(message, b) || isChosenNotice(message)));
    const questions = stage.holdUp(({ to, message }) => to === LEADER && carries(message, 'tombstones'));
    const isRemovableAt = (node: string) => async () => {
      const value = await stage.accepted(node, b);
      return value?.body === null && !hasMarkers(value);
    };
    await transact(cluster, 'eu-1', [put(a, 2), { key: b, action: { kind: 'delete' } }]);
    await stage.until('b is a tombstone without markers', isRemovableAt('us-2'));
    await stage.until('a removal of b waits for ap-1', () => questions.count > 0);
    const goOn = await untilCopiedExcept(stage, ['us-2', 'eu-1'], cut);
    missed.end();
    await stage.until('ap-1 has the tombstone', isRemovableAt(LEADER));
    questions.end();
    // The restore alone would not show it, because it recognises the row of ap-1 as outdated here.
    const isRemoved = await stage.comesWithin(LATE_MS, () => stage.isRemovedAt(['us-2', 'eu-1'], b));
    deepStrictEqual(isRemoved, false, 'held stores have removed a register');
    goOn();
  });
  deepStrictEqual(values, [2, undefined]);
}

/** The replicas of an idempotency record are copied with its intent. If it can be resolved then, `a` loses its commit marker before us-1 is copied. */
export async function recordResolvedBetweenCopies(): Promise<void> {
  const values = await restoredAfter(async (stage) => {
    const { cluster, a, b } = stage;
    const cut = await untilCutIsDue(stage);
    const last = stage.holdUp(({ message }) => carries(message, 'resolve') && message.call.status === 'last');
    const notices = stage.lose(({ message }) => message.kind === 'decided' && message.resolved.length > 0);
    await transact(cluster, 'us-1', [put(a, 2), put(b, 2)], withRecordAt(stage, 'us-2'));
    await stage.until('only the record has its intent', () => last.count > 0);
    const goOn = await untilCopiedExcept(stage, ['us-1'], cut);
    last.end();
    if (await stage.comesWithin(LATE_MS, () => notices.count > 0)) await stage.write('us-1', a, 2);
    goOn();
  }, 1);
  deepStrictEqual(values, [2, 2]);
}
