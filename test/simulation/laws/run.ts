import type { Outcome } from '../kinds.ts';
import { FIELDS, type History, historyOf, type Step } from './histories.ts';
import { HistoryRun } from './history-run.ts';
import { LAWS, type Law } from './laws.ts';

export const HISTORIES_PER_SEED = 500;

/** Judges random histories of one key by the laws of merging. A failure has the shortest history that still breaks its law. */
export function runSeed(seed: number): Outcome {
  for (let at = 0; at < HISTORIES_PER_SEED; at++) {
    const history = historyOf(seed * HISTORIES_PER_SEED + at);
    const [law] = lawsBrokenBy(history);
    if (law) return { failure: failureOf(history, law) };
  }
  return {};
}

export function lawsBrokenBy(history: History): readonly Law[] {
  const run = new HistoryRun(history);
  const laws = [...run.broken.keys()];
  if (laws.length === 0) return laws;
  if (isFaultOfOldFormat(history)) return laws.filter((law) => law === 'agree');
  if (history.setting !== 'upgrade' && history.setting !== 'old-record') return laws;
  // While nodes turn the new format on, a write in the old one has the weaknesses of 0.4.0, even if that release would have been lucky.
  // Before that, only the number of values can be wrong unnoticed, because they are not counted while a field is in conflict.
  const excused = new Set(run.lawsOfUnnotedWrites.filter((law) => history.setting === 'upgrade' || law === 'few'));
  const upgraded = new HistoryRun({ ...history, setting: 'plain' }).broken;
  return laws.filter((law) => !excused.has(law) || upgraded.has(law));
}

/** The format of 0.4.0 cannot keep the laws. A history with writes in that format must be right if it is right without the upgrade. */
function isFaultOfOldFormat(history: History): boolean {
  const { setting, steps } = history;
  if (setting !== 'old-record' && setting !== 'upgrade') return false;
  // Once all replicas have met and are upgraded, only the writes before that can be at fault.
  const upgradeAt = setting === 'old-record' ? steps.findIndex(({ action }) => action === 'upgrade') : undefined;
  const old = steps.slice(0, upgradeAt).map((step) => (step.action === 'upgrade' ? { ...step, ...PAUSE } : step));
  if (new HistoryRun({ ...history, steps: old }).broken.size > 0) return true;
  // The laws notice a replaced field that is back only once a client writes it back. So one does that, still in the old format.
  const writeBack = (field: string): Step => ({
    ...steps[0]!,
    action: 'update',
    field,
    value: 'last',
    rank: 0,
    asksRefusal: false,
  });
  const complaintOf = (played: readonly Step[]) =>
    new HistoryRun({ ...history, steps: played }).broken.get('alone')?.split(': at ')[0];
  const complaint = upgradeAt !== undefined && complaintOf(steps);
  return Boolean(complaint) && FIELDS.some((field) => complaintOf([...old, writeBack(field)]) === complaint);
}

const PAUSE = { action: 'wait', waitMs: 0 };

export function failureOf(history: History, law: Law) {
  const { name, setting, isLww, aheadMs } = history;
  const { broken, story } = new HistoryRun(shortened(history, law));
  const clocks = setting === 'clocks' ? ` ahead by ${aheadMs.join(', ')} ms` : '';
  return {
    message: `${LAWS[law]} But ${broken.get(law)}`,
    story: [`${name}, ${setting}${clocks}${isLww ? ', lww' : ''}`, ...story],
  };
}

function shortened(history: History, law: Law): History {
  const { steps } = history;
  for (const count of [2, 1])
    for (let at = steps.length - count; at >= 0; at--) {
      // The steps of an upgrade stay, with the one before them.
      if (steps.slice(at, at + count + 1).some(({ action }) => action === 'upgrade')) continue;
      const shorter = { ...history, steps: steps.toSpliced(at, count) };
      if (lawsBrokenBy(shorter).includes(law)) return shortened(shorter, law);
    }
  return history;
}
