// Orders of events that need single messages to be lost or held up. The rules are those of docs/internals/transactions.md.

import { deepStrictEqual, notDeepStrictEqual } from 'node:assert';
import { carries } from '@meridian/core/protocol/messages.testing';
import { codeOf, optionsOf } from '../../../packages/server/src/node/cluster.testing.ts';
import {
  isAccept,
  isChosenNotice,
  isPrepare,
} from '../../../packages/server/src/node/strong/registers/register-messages.testing.ts';
import {
  add,
  numbersIn,
  put,
  transact,
} from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { isAbout, LONG_TIMEOUT, onStage } from './stage.testing.ts';

/** Long enough for several passes of removal, and too short for the replicas to sweep up markers. */
const REMOVAL_MS = 1_500;
const NODES = ['us-1', 'us-2', 'eu-1', 'ap-1'];

/** Rule 1: the intent of `b` arrives only after a write of `a` has had the attempt dropped. */
export function intentAfterTheDecision(): Promise<void> {
  return onStage(async (stage) => {
    const { cluster, a, b } = stage;
    await stage.open('eu-1');
    const late = stage.holdUp(({ from, message }) => from === 'us-1' && isAccept(message) && isAbout(message, b));
    const transfer = transact(cluster, 'us-1', [add(a, -10), add(b, 10)], LONG_TIMEOUT);
    await stage.until('a has the intent', async () => (await stage.accepted('eu-1', a))?.markers?.intent);
    await stage.write('eu-1', a, 100);
    late.end();
    await transfer;
    await cluster.settle();
    deepStrictEqual(await numbersIn(cluster, 'ap-1', [a, b]), [90, 11]);
  });
}

/** Rule 4: only us-2 has the intent of `b`. eu-1 drops the attempt without asking us-2, and ap-1 then reads `b` without asking eu-1. */
export function intentAtOneReplica(): Promise<void> {
  return onStage(async (stage) => {
    const { cluster, a, b } = stage;
    await stage.open('eu-1');
    const hasIntent = async (node: string, key: string) => (await stage.accepted(node, key))?.markers?.intent;
    // Without a promise of us-2, the intent is not offered to the others first.
    stage.lose(({ from, to, message }) => from === 'us-1' && to === 'us-2' && isPrepare(message));
    stage.lose(({ from, to, message }) => from === 'us-1' && to !== 'us-2' && isAccept(message) && isAbout(message, b));
    transact(cluster, 'us-1', [put(a, 2), put(b, 2)], LONG_TIMEOUT).catch(() => undefined);
    await stage.until('the intents are there', async () => (await hasIntent('ap-1', a)) && hasIntent('us-2', b));
    stage.lose(({ from, message }) => from === 'us-1' && message.kind === 'request');
    stage.lose(({ from, to, message }) => ['eu-1 us-2', 'ap-1 eu-1'].includes(`${from} ${to}`) && isAbout(message, b));
    let isDeciding = false;
    const retry = stage.holdUp(({ from, message }) => {
      isDeciding ||= from === 'eu-1' && isAbout(message, b);
      return isDeciding && from === 'eu-1' && isAbout(message, a);
    });
    const options = optionsOf({ level: 'strong', ...LONG_TIMEOUT });
    const { keyValues } = cluster.node('eu-1').service;
    const adding = codeOf(keyValues.edit('bank', a, { kind: 'increment', by: 100 }, options));
    await stage.until('eu-1 has decided', () => retry.count > 0);
    const seen = await stage.read('ap-1', b);
    retry.end();
    deepStrictEqual(await adding, 'no error');
    deepStrictEqual([await stage.read('eu-1', a), seen], [101, 1]);
  });
}

/** Rule 5: `a` is written while it has the commit marker, and `b` still has the intent. */
export function writeBesideAnOpenIntent(): Promise<void> {
  return onStage(async (stage) => {
    const { cluster, a, b } = stage;
    await stage.open('eu-1');
    stage.lose(({ message }) => message.kind === 'decided' || carries(message, 'resolve'));
    await transact(cluster, 'us-1', [put(a, 2), put(b, 2)]);
    await stage.until('a has the note', async () => (await stage.accepted('eu-1', a))?.markers?.commitMarkers.length);
    await stage.write('us-1', a, 3);
    deepStrictEqual(await stage.read('eu-1', b), 2);
  });
}

/** Rule 5: the intent of `b` cannot be resolved for longer than replicas keep a commit marker. Then all nodes forget the outcome. */
export function intentOutlastsTheMarkersOfOthers(): Promise<void> {
  return onStage(async (stage) => {
    const { cluster, a, b } = stage;
    await stage.open('eu-1');
    await transact(cluster, 'us-1', [put(a, 2), put(b, 2)]);
    const resolving = stage.lose(({ message }) => isAbout(message, b));
    await cluster.time.sleep(20_000);
    for (const node of NODES) cluster.crash(node);
    resolving.end();
    for (const node of NODES) await cluster.start(node);
    await cluster.settle();
    deepStrictEqual(await numbersIn(cluster, 'ap-1', [a, b]), [2, 2]);
  });
}

/** Rule 5: a replica that has missed the notice finds out by itself that the attempt is resolved. */
export async function markersGoWithoutProposals(): Promise<void> {
  for (const [losesNotices, waitMs] of [
    [false, 5_800],
    [true, 20_000],
  ] as const)
    await onStage(async (stage) => {
      const { cluster, a, b } = stage;
      await stage.open('eu-1');
      await cluster.time.sleep(20_000);
      if (losesNotices) stage.lose(({ message }) => message.kind === 'decided');
      const markersOf = async (key: string) => (await stage.accepted('eu-1', key))?.markers?.commitMarkers.length;
      await transact(cluster, 'us-1', [put(a, 2), put(b, 2)]);
      await stage.until('both are resolved', async () => (await markersOf(a)) && markersOf(b));
      await cluster.time.sleep(200);
      const proposals = stage.lose(({ message }) => isAccept(message));
      await cluster.time.sleep(waitMs);
      deepStrictEqual([await markersOf(a), await markersOf(b), proposals.count], [0, 0, 0]);
    });
}

/** Rule 5: the replica that is asked to resolve `b` has missed the intent, and still has its own earlier write in its cache. */
export function tidyingWithAnOldCache(): Promise<void> {
  return onStage(async (stage) => {
    const { cluster, a, b } = stage;
    await stage.open('eu-1');
    await stage.write('us-2', b, 1);
    stage.lose(({ to, message }) => to === 'us-2' && (isAbout(message, b) || isChosenNotice(message)));
    const resolutions = stage.lose(({ message }) => message.kind === 'decided' && message.resolved.length > 0);
    stage.lose(({ message }) => message.kind === 'decided');
    await transact(cluster, 'us-1', [put(a, 2), put(b, 2)]);
    await stage.until('the attempt counts as resolved', () => resolutions.count > 0);
    // This write drops the commit marker of `a`.
    await stage.write('us-1', a, 3);
    deepStrictEqual(await stage.read('eu-1', b), 2);
  });
}

/** Rule 7: the snapshot's own store has accepted a new `a`, which is chosen only after `b` has changed and the old `a` was read. */
export function snapshotBesideAnUnchosenValue(): Promise<void> {
  return onStage(async (stage) => {
    const { cluster, a, b } = stage;
    await stage.open('ap-1');
    const accepts = stage.holdUp(({ from, message }) => from === 'ap-1' && isAccept(message) && isAbout(message, a));
    const others = stage.holdUp(
      ({ from, to, message }) => [from, to].includes('ap-1') && !isAccept(message) && isAbout(message, a),
    );
    const writing = stage.write('ap-1', a, 2);
    await stage.until('ap-1 has accepted', async () => (await stage.acceptedNumber('ap-1', a)) === 2);
    const { answer: response } = await stage.afterReading('ap-1', b, () =>
      numbersIn(cluster, 'ap-1', [a, b], LONG_TIMEOUT),
    );
    await stage.write('eu-1', b, 2);
    deepStrictEqual(await stage.read('eu-1', a), 1);
    accepts.end();
    await writing;
    others.end();
    notDeepStrictEqual(await response, [2, 1]);
  });
}

/** Rule 7: `a` is there for as long as `b` is 2, but both collects find no row of it. */
export function snapshotAcrossARemoval(): Promise<void> {
  return onStage(async (stage) => {
    const { cluster, a, b } = stage;
    stage.lose(({ to, message }) => to === 'ap-1' && (isAbout(message, a) || message.kind === 'replicationBatch'));
    await stage.write('eu-1', a, 1);
    await stage.write('ap-1', b, 2);
    const slow = stage.holdUp(({ from, message }) => from === 'ap-1' && isAbout(message, a));
    const { answer: response } = await stage.afterReading('ap-1', b, () =>
      numbersIn(cluster, 'ap-1', [a, b], LONG_TIMEOUT),
    );
    await stage.write('eu-1', b, 3);
    await transact(cluster, 'eu-1', [{ key: a, action: { kind: 'delete' } }]);
    await stage.until('a is removed', () => stage.isRemovedAt(['us-1', 'eu-1'], a));
    slow.end();
    deepStrictEqual(await response, [null, 3]);
  });
}

/** Rule 10: `b` has no value, and its blank tombstone has the only proof that the intent of `a` is committed. */
export function tombstoneWithTheOnlyNote(): Promise<void> {
  return onStage(async (stage) => {
    const { cluster, a, b } = stage;
    await stage.write('eu-1', a, 1);
    stage.lose(({ message }) => message.kind === 'decided');
    await transact(cluster, 'us-1', [put(a, 2), { key: b, action: 'get' }]);
    stage.lose(({ from, message }) => from === 'us-1' && isAbout(message, a));
    await stage.until('b has the note', async () => (await stage.accepted('us-2', b))?.markers?.commitMarkers.length);
    await stage.comesWithin(REMOVAL_MS, () => stage.isRemovedAt(['us-2', 'eu-1', 'ap-1'], b));
    cluster.crash('us-1');
    deepStrictEqual(await stage.read('eu-1', a), 2);
  });
}
