// Each seed selects up to three workloads, and any number of faults and settings. Each workload has its own namespaces, so several can
// share a run. A few parts exclude each other, mostly because an oracle could not model the combination.
//
// With `large-cluster`, all nodes ping each other, so a seed takes half a minute or more. It is therefore never drawn at random. Layout
// changes and lost disks wait until all nodes run, so combine them with `large-cluster` but not with `outages`.

import { FAULTS, USUAL_FAULTS } from '../faults/table.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import { WORKLOADS } from '../workloads/table.ts';
import type { PartSpec } from './parts.ts';
import { SETTINGS } from './settings.ts';

/** The names of the workloads, faults and settings of one run. */
export type Plan = ReadonlySet<string>;

export const PARTS: Readonly<Record<string, PartSpec>> = { ...WORKLOADS, ...FAULTS, ...SETTINGS };

/** Names that stand for several parts, or for none. */
export const GROUPS: Readonly<Record<string, { readonly about: string; readonly parts: readonly string[] }>> = {
  cluster: { about: 'the seed draws everything', parts: [] },
  calm: { about: 'no faults', parts: [] },
  'usual-faults': { about: USUAL_FAULTS.join(', '), parts: USUAL_FAULTS },
  plain: { about: 'no settings but those that are named or needed', parts: [] },
};

/** The share of the seeds that draw no fault. */
const CALM_SHARE = 0.08;

/** Says why these names make no run, if they do not. */
export function rejectionOf(names: readonly string[]): string | undefined {
  const fault = names.includes('calm') && [...withNeeds(names)].find((name) => name in FAULTS);
  if (fault) return `"calm" and "${fault}" cannot be in one run.`;
  const unknown = names.find((name) => !Object.hasOwn(PARTS, name) && !Object.hasOwn(GROUPS, name));
  return unknown === undefined
    ? conflictIn(withNeeds(names))
    : `There is no workload, fault or setting called "${unknown}".`;
}

/** Completes the given names. The seed draws the workloads unless one is named, the faults likewise, and further settings. */
export function drawPlan(names: readonly string[], random: SeededRandom): Plan {
  const rejection = rejectionOf(names);
  if (rejection) throw new Error(rejection);
  let plan = withNeeds(names);
  const hasOneOf = (table: object): boolean => [...plan].some((name) => name in table);
  const drawFrom = (table: Readonly<Record<string, PartSpec>>, drawn = 1): void => {
    const parts = Object.entries(table).filter(([, { round = 1, share }]) => round === drawn && share > 0);
    // In random order, so that of two parts that exclude each other neither is preferred.
    for (const [name, { share }] of random.shuffled(parts)) {
      const more = random.chance(share) ? withNeeds([...plan, name]) : plan;
      if (!conflictIn(more)) plan = more;
    }
  };
  const drawsWorkloads = writersIn(plan) === 0;
  if (drawsWorkloads) {
    // Small runs are quick, and their failures are easy to read. Over many seeds, any two workloads still meet.
    const [given, countMax] = [plan, random.pick([1, 2, 2, 3])];
    do {
      plan = given;
      drawFrom(WORKLOADS);
    } while (writersIn(plan) === 0 || writersIn(plan) > countMax);
  }
  const namesFaults = hasOneOf(FAULTS);
  const drawsFaults = !namesFaults && !names.includes('calm') && !random.chance(CALM_SHARE);
  const drawsLaterRounds = !namesFaults || plan.has('large-cluster');
  if (drawsFaults) drawFrom(FAULTS);
  if (!names.includes('plain')) drawFrom(SETTINGS);
  if (drawsFaults) drawFrom(FAULTS, 2);
  if (drawsLaterRounds && !names.includes('plain')) drawFrom(SETTINGS, 2);
  if (drawsFaults) drawFrom(FAULTS, 3);
  if (drawsWorkloads && drawsLaterRounds) drawFrom(WORKLOADS, 3);
  if (drawsLaterRounds && !names.includes('plain')) drawFrom(SETTINGS, 4);
  if (drawsFaults) drawFrom(FAULTS, 4);
  if (drawsWorkloads && !namesFaults) drawFrom(WORKLOADS, 4);
  return new Set(Object.keys(PARTS).filter((name) => plan.has(name)));
}

function writersIn(plan: Plan): number {
  return [...plan].filter((name) => name in WORKLOADS && name !== 'watch-all' && name !== 'lost-rows').length;
}

function withNeeds(names: readonly string[]): Plan {
  const plan = new Set(names.flatMap((name) => GROUPS[name]?.parts ?? name));
  for (const name of plan) for (const needed of PARTS[name]?.needs ?? []) plan.add(needed);
  return plan;
}

function conflictIn(plan: Plan): string | undefined {
  for (const name of plan) {
    const { excludes = [], onlyWith } = PARTS[name] as PartSpec;
    const isBarred = (other: string): boolean =>
      excludes.includes(other) ||
      (onlyWith !== undefined && other !== name && !(other in SETTINGS) && !onlyWith.includes(other));
    const barred = [...plan].find(isBarred);
    if (barred) return `"${name}" and "${barred}" cannot be in one run.`;
  }
  return undefined;
}
