import { tmpdir } from 'node:os';
import { recordKey } from '@meridian/core/base/ids';
import { EMPTY_VECTOR, join } from '@meridian/core/record/causality/version-vector';
import { decodeVector } from '@meridian/core/record/codec/record-codec';
import { listBackup } from '@meridian/server/node/backup/listing';
import { MergedRows } from '@meridian/server/restore/merge/merged-rows';
import { findRestorePointAt } from '@meridian/server/restore/points/restore-point';
import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import type { Member } from '../../cluster/member.ts';
import type { EventualJudge } from './eventual-judge.ts';
import type { Front } from './front.ts';
import { describeShown, SHOWN } from './key-history.ts';
import { fromBody, NEVER } from './oracle/values.ts';

const POLL_MS = 100;
const POLLS_MAX = 300;

/** Copies all stores of a healthy cluster. */
export async function takeBackup(front: Front): Promise<void> {
  const route = { member: front.awake[0] as Member, namespace: '', level: 'quorum' } as const;
  await front.send(route, ({ service, options }) =>
    service.backups.start({ target: 'simulated' }, options).then(() => null),
  );
  for (let polls = 0; polls < POLLS_MAX; polls++) {
    await front.cluster.time.sleep(POLL_MS);
    const isDone = await front.send(route, async ({ service, options }) =>
      (await service.backups.status(options)).stores.every(({ state }) => state === 'done'),
    );
    if (isDone) return;
  }
  throw new InvariantBroken(11, 'a backup does not end');
}

/** A restore must find each key as its history says. This uses a real directory, so it runs after virtual time has stopped. */
export async function checkBackup({ cluster }: Front, judge: EventualJudge): Promise<void> {
  const point = findRestorePointAt((await listBackup(cluster.backups)).segments, NEVER);
  const merged = await MergedRows.open(tmpdir(), () => true);
  await merged.readCopies(cluster.backups, point);
  try {
    const found = new Map<string, string>();
    for (const namespace of await merged.namespaces())
      for await (const { key, values } of merged.keys(namespace)) {
        const shown = values.map(({ body, contentType, expiresAtMs }) => ({
          value: fromBody({ body: body ?? new Uint8Array(), contentType }),
          endMs: expiresAtMs ?? NEVER,
        }));
        found.set(recordKey(namespace.id, key), describeShown(shown));
      }
    for (const history of judge.histories.values()) {
      const records = judge.holdersOf(history).flatMap(({ disk }) => disk.durableRecord(history.key) ?? []);
      const vector = join(records.map((bytes) => decodeVector(bytes)).reduce(join, EMPTY_VECTOR), history.removed);
      const due = describeShown(history.shownIn(vector, merged.atMs).map(({ value, endMs }) => ({ value, endMs })));
      const got = found.get(history.key) ?? describeShown([]);
      if (history.isJudged && got !== due) throw history.broken(SHOWN, `is ${got} in a backup, and not ${due}`);
    }
  } finally {
    await merged.close();
  }
}
