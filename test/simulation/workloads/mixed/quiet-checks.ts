import { covers, EMPTY_VECTOR, join } from '@meridian/core/record/causality/version-vector';
import { decodeVector } from '@meridian/core/record/codec/record-codec';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import type { EventualJudge } from './eventual-judge.ts';
import type { Front } from './front.ts';
import { describeShown, type KeyHistory } from './key-history.ts';
import type { MixedClient } from './mixed-client.ts';
import { describeRecord } from './record-shape.ts';
import { get, list } from './service-operations.ts';

/** The records of a key at its replicas. One that may be removed counts as absent. */
function liveRecords(judge: EventualJudge, history: KeyHistory, nowMs: number): readonly (Uint8Array | undefined)[] {
  return judge.holdersOf(history).map(({ disk }) => {
    const bytes = disk.durableRecord(history.key);
    return bytes && (collectableFromMs(bytes) ?? Number.POSITIVE_INFINITY) > nowMs ? bytes : undefined;
  });
}

/** Invariant 2: the error for the first key whose replicas hold different bytes. */
export function difference(judge: EventualJudge, nowMs: number): Error | undefined {
  for (const history of judge.histories.values()) {
    const held = liveRecords(judge, history, nowMs);
    if (new Set(held.map((bytes) => bytes?.toBase64())).size <= 1) continue;
    const told = judge.holdersOf(history).map(({ name }, at) => {
      const bytes = held[at];
      return `${name} ${bytes ? describeRecord(bytes) : 'none'}`;
    });
    return history.broken(2, `differs between its replicas: ${told.join(' | ')}`);
  }
  return undefined;
}

/** Invariant 1: every replica has all acknowledged writes, unless they show nothing any more. */
export function checkNothingIsLost(judge: EventualJudge, nowMs: number): void {
  for (const history of judge.histories.values()) {
    if (!history.isJudged) continue;
    const records = judge.holdersOf(history).flatMap(({ disk }) => disk.durableRecord(history.key) ?? []);
    const held = records.map((bytes) => decodeVector(bytes)).reduce(join, EMPTY_VECTOR);
    const all = join(held, history.removed);
    const lost = history.writes.find(
      ({ told, mayBeLost, dot }) =>
        told.startsWith('done') && !covers(all, dot) && !history.exempt('lost-disk', mayBeLost),
    );
    if (lost) throw history.broken(1, `has lost the acknowledged write ${lost.dot.store}:${lost.dot.sequence}`);
    const [isLive] = liveRecords(judge, history, nowMs);
    const [shown, due] = [isLive ? held : EMPTY_VECTOR, all].map((vector) =>
      describeShown(history.shownIn(vector, nowMs)),
    );
    if (shown !== due) throw history.broken(1, `is ${shown} by the writes that are left, and ${due} by all`);
  }
}

/** Reads and lists every key of an eventual namespace at every node. A listing must have the keys that live throughout. */
export async function readEverywhere(front: Front, judge: EventualJudge, client: MixedClient): Promise<void> {
  const { namespace, allKeys } = client;
  if (namespace.mode === 'strong' || allKeys.length === 0) return;
  await Promise.all(
    front.awake.map(async (member) => {
      const route = { member, namespace: namespace.name, level: 'eventual' } as const;
      await Promise.all(allKeys.map((key) => client.send(get({ namespace, key }), route, false)));
      const { reply } = await client.send(list({ namespace, allKeys, prefix: '' }), route, false);
      for (const history of allKeys.map((key) => judge.historyOf(namespace, key))) {
        const [bytes] = liveRecords(judge, history, front.nowMs);
        const isDue = bytes && history.isJudged && history.shownIn(decodeVector(bytes), front.nowMs).length > 0;
        if (isDue && !(reply as readonly string[]).includes(history.name))
          throw history.broken(1, `is not listed at ${member.name}`);
      }
    }),
  );
}
