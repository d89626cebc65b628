// In every state, a search also asks: if all traffic stopped now, what would one more request get from each majority? That checks liveness,
// and shows a wrong state at once, without a further client whose steps would multiply the states.

import type { Question } from '@meridian/core/consensus/paxos/messages';
import { begin, hear, majorityOf, newClient } from './client.ts';
import { type Interned, memoized } from './interning.ts';
import { membersOf } from './members.ts';
import { answer, type Disk, meetNewDisk } from './replica.ts';
import type { Seen } from './serial-order.ts';

/** They are at a node of their own, whose rounds are behind all others. */
const PROBES = (['read', 1_000] as const).map((action) => newClient({ action, at: 'd', attempts: 4 }, 0));

/** The different outcomes of a read and of a write. A disk that is `undefined` does not reply. */
export const probe = memoized((...disks: (Disk | undefined)[]): readonly Seen[] => {
  const hasNewDisk = disks.some((disk) => !disk || disk.knowsNewDisk);
  const met = disks.map((disk) => (disk && hasNewDisk ? meetNewDisk(disk) : disk));
  const majorities = Array.from({ length: 2 ** disks.length }, (_, bits) =>
    met.map((disk, at) => (bits & (1 << at) ? disk : undefined)),
  ).filter((some) => some.filter(Boolean).length === majorityOf(disks.length));
  return [...new Set(majorities.flatMap((majority) => askAlone(hasNewDisk, ...majority)))];
});

const askAlone = memoized((hasNewDisk: boolean, ...majority: (Disk | undefined)[]): Seen[] =>
  PROBES.map((unsent) => {
    const disks = [...majority];
    const mail: (readonly [Interned<Question>, number])[] = [];
    for (let { client, sent } = begin(unsent, unsent.seen, membersOf(disks.length, hasNewDisk), undefined); ;) {
      if (sent) mail.length = 0;
      if (sent) for (const to of sent.to) mail.push([sent.question, to]);
      const [question, to = 0] = mail.shift() ?? [];
      if (!question || client.stage === 'over') return client.seen;
      const answered = disks[to] && answer(disks[to], question);
      disks[to] = answered?.disk;
      ({ client, sent } = hear(client, to, answered?.reply));
    }
  }),
);
