import { EXEMPT } from '../exemptions.ts';

/** The checks that have exemptions. Each counts its units, and those that it has judged, such as `keys` and `keysJudged`. */
const CHECKS = [
  { check: 'laws', unit: 'histories', how: 'without any exemption' },
  { check: 'mixed', unit: 'keys', how: 'to the end' },
  { check: 'faults', unit: 'runs', how: 'without an exemption for wrong clocks or retirements' },
];

/** How much each check that has run has judged, and how many of its units have used each exemption, the most used first. */
export function judgedIn(counts: Readonly<Record<string, number>>) {
  return CHECKS.flatMap(({ check, unit, how }) => {
    const prefix = `${EXEMPT}${check}/`;
    const uses = Object.entries(counts)
      .filter(([name]) => name.startsWith(prefix))
      .map(([name, count]) => [name.slice(prefix.length), count] as const)
      .sort(([, one], [, other]) => other - one);
    const [all, judged] = [counts[unit] ?? 0, counts[`${unit}Judged`] ?? 0];
    return all > 0 ? [{ check, unit, all, judged, how, exemptions: Object.fromEntries(uses) }] : [];
  });
}

export function describeJudged(checks: ReturnType<typeof judgedIn>): readonly string[] {
  return checks.flatMap(({ check, unit, all, judged, how, exemptions }) => [
    `${check}: ${((100 * judged) / all).toFixed(1)}% of ${all} ${unit} were judged ${how}. So many used each exemption:`,
    ...Object.entries(exemptions).map(([name, count]) => `${String(count).padStart(9)}  ${name}`),
    '',
  ]);
}
