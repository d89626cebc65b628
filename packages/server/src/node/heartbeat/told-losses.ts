// How pings spread the news of lost disks.

import { type Loss, rollbackMarks } from '@meridian/core/cluster/definitions/loss';
import { EXTRA, type Extras, extraOf, toldLosses, toldMarks } from '@meridian/core/protocol/extra-fields';
import type { Ping } from '@meridian/core/protocol/messages';
import { inBackground } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';

export function lossFields(losses: readonly Loss[]): Extras {
  const lost = losses.map(({ stores, namespaces, mark, placedBy, shutOut = [] }) => [
    stores,
    namespaces,
    mark,
    placedBy,
    shutOut,
  ]);
  const marks = rollbackMarks(losses);
  return [
    ...(lost.length === 0 ? [] : [[EXTRA.losses, lost] as const]),
    ...(marks.length === 0 ? [] : [[EXTRA.rollbackMarks, marks] as const]),
  ];
}

export function learnLosses({ losses, log }: Pick<NodeContext, 'losses' | 'log'>, ping: Ping): void {
  const told = extraOf(ping, EXTRA.losses, toldLosses);
  if (!told) return;
  const marks = extraOf(ping, EXTRA.rollbackMarks, toldMarks) ?? [];
  const lost = told.map(([stores, namespaces, mark, placedBy, shutOut]) => ({
    stores,
    namespaces,
    mark,
    placedBy,
    shutOut,
    isRollback: marks.includes(mark),
  }));
  inBackground(log, 'noting a loss', losses.learn(lost));
}
