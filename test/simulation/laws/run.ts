// The kind `laws`. An oracle that reimplements the merge rules cannot tell whether a rule itself is harmful. So this plays short random
// histories of one key on three replicas of the core, and checks them against the laws alone. After fixing a failure, add the history that
// it prints to `rare-histories.ts`.

import { countUses, type Exemptions } from '../exemptions.ts';
import type { Outcome } from '../kinds.ts';
import { EXEMPTIONS, type Exemption } from './exemptions.ts';
import { type History, historyOf } from './histories.ts';
import { HistoryRun } from './history-run.ts';
import { printHistory } from './history-text.ts';
import { LAWS, type Law } from './laws.ts';
import { shortened } from './shorten.ts';

export const HISTORIES_PER_SEED = 500;

/** Judges random histories of one key by the laws of merging. A failure has the shortest history that still breaks its law. */
export function runSeed(seed: number): Outcome {
  const all: Exemptions<Exemption>[] = [];
  for (let at = 0; at < HISTORIES_PER_SEED; at++) {
    const history = historyOf(seed * HISTORIES_PER_SEED + at);
    const { broken, exemptions } = new HistoryRun(history);
    const [law] = broken.keys();
    if (law) return { failure: failureOf(history, law) };
    all.push(exemptions);
  }
  const historiesJudged = all.filter(({ used }) => used.size === 0).length;
  return { counts: { histories: all.length, historiesJudged, ...countUses('laws', EXEMPTIONS, all) } };
}

function failureOf(history: History, law: Law) {
  const short = shortened(history, (one) => new HistoryRun(one).broken.has(law));
  const { broken, story } = new HistoryRun(short);
  return { message: `${LAWS[law]} But ${broken.get(law)}\n  history: ${printHistory(short)}`, story };
}
