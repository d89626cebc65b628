// Formats the progress of a layout change, which moves data between stores in phases, for the CLI and the console.

import type { Health, LayoutChange } from '../api/types.ts';
import { bytesText, countText, namesText } from './figures.ts';

/** A human-readable description of each phase. */
const PHASE_TEXTS: Readonly<Record<string, string>> = {
  announced: 'connecting the new nodes',
  copying: 'copying data to its new stores',
  both: 'old and new stores serve requests together',
  rewriting: 'confirming strongly consistent keys at the new stores',
  switched: 'the new stores take over',
  cleaning: 'deleting what has moved',
};

/** The descriptions that differ for a cancelled change, which moves back to the former stores. */
const CANCELLED_PHASE_TEXTS: Readonly<Record<string, string>> = {
  switched: 'the former stores take over',
  cleaning: 'deleting what was copied',
};

type ChangeState = Pick<LayoutChange, 'phase' | 'isPaused' | 'isCancelled' | 'waitingFor'> &
  Partial<Pick<LayoutChange, 'copied' | 'planned'>>;

export function phaseText(change: ChangeState): string {
  const { phase, isPaused, isCancelled } = change;
  const text = (isCancelled ? CANCELLED_PHASE_TEXTS[phase] : undefined) ?? PHASE_TEXTS[phase] ?? phase;
  const copied = phase === 'copying' ? copiedText(change) : '';
  return `${isPaused ? 'paused while ' : ''}${isCancelled ? 'going back: ' : ''}${text}${copied}`;
}

/** For example ` (1,200 of about 50,000 keys, 1.2 MiB)`. Clients keep writing meanwhile, so the final count may be higher. */
function copiedText({ copied, planned }: ChangeState): string {
  if (!copied || (copied.keys === 0 && !planned?.keys)) return '';
  const total = planned ? ` of about ${countText(Math.max(planned.keys, copied.keys))}` : '';
  return ` (${countText(copied.keys)}${total} keys, ${bytesText(copied.bytes)})`;
}

/** The fraction of the planned keys that has been copied, from 0 to 1. */
export function copiedShare({ copied, planned }: ChangeState): number {
  return copied && planned && planned.keys > 0 ? Math.min(1, copied.keys / planned.keys) : 0;
}

/**
 * Lists the stores that block the phase, or is empty if there are none. Stores that are down or have lost
 * rows come first, because an operator must start or refill them.
 */
export function waitingText({ waitingFor }: ChangeState): string {
  if (waitingFor.length === 0) return '';
  const downStores = waitingFor.filter(({ reachable }) => !reachable).map(({ store }) => `${store} (down)`);
  const upStores = waitingFor.filter(({ reachable }) => reachable);
  const storesToRefill = upStores.flatMap(({ store, needsRefill }) =>
    needsRefill ? `${store} (has lost rows: meridian layout refill ${store})` : [],
  );
  const busyStores = upStores.flatMap(({ store, needsRefill }) => (needsRefill ? [] : store));
  return `waits for ${namesText([...downStores, ...storesToRefill, ...busyStores], NAMES_MAX)}`;
}

const NAMES_MAX = 4;

/** For example `step 2 of 6: copying data to its new stores, waits for eu-1 (down)`. */
export function changeText(change: ChangeState & Pick<LayoutChange, 'step' | 'steps'>): string {
  const waiting = waitingText(change);
  return `step ${change.step} of ${change.steps}: ${phaseText(change)}${waiting && `, ${waiting}`}`;
}

/** Like `changeText`, from a node's health report. Empty if no change is in progress. */
export function healthChangeText({ layout }: Health): string {
  return layout.phase === 'stable' ? '' : changeText(layout);
}
