// Warns when the consistency level `strong` cannot prevent a race, because the namespace is eventual.

import type { RequestOptions } from '../api/options.ts';
import { warnOnce } from './given-options.ts';

/** The option through which the CLI prints these warnings in its own format. */
export const ON_LEVEL_WARNING = Symbol('onLevelWarning');

interface Defaults extends Pick<RequestOptions, 'consistency'> {
  readonly [ON_LEVEL_WARNING]?: (warning: string) => void;
}

const RACES = {
  create: 'several regions can create the same key',
  increment: 'increments in several regions can return the same sum',
};

/**
 * Warns if a write that was applied in an eventual namespace used the level `strong`. The caller probably expects that
 * level to prevent the race in `RACES`, as it would in other databases.
 */
export function warnOfStrongLevel(write: keyof typeof RACES, options: RequestOptions, defaults: Defaults): void {
  if ((options.consistency ?? defaults.consistency) !== 'strong') return;
  const warning = `This namespace is eventually consistent, so ${RACES[write]}, even at the consistency level strong. To rule that out, use a strong namespace: meridian namespace create NAME --mode strong`;
  const print = defaults[ON_LEVEL_WARNING];
  if (print) print(warning);
  else warnOnce(warning, warning);
}
