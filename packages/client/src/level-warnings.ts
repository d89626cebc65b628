import { warnOnce } from './given-options.ts';
import type { RequestOptions } from './options.ts';

/** The option with which the command line prints these warnings in its own way. */
export const ON_LEVEL_WARNING = Symbol('onLevelWarning');

interface Defaults extends Pick<RequestOptions, 'consistency'> {
  readonly [ON_LEVEL_WARNING]?: (warning: string) => void;
}

const RACES = {
  create: 'several regions can create the same key',
  increment: 'increments in several regions can return the same sum',
};

/**
 * For a write that an eventual namespace has applied. In other stores, a strong level rules out its race. Programs of earlier releases make
 * such calls, so they cannot be refused.
 */
export function warnOfStrongLevel(write: keyof typeof RACES, options: RequestOptions, defaults: Defaults): void {
  if ((options.consistency ?? defaults.consistency) !== 'strong') return;
  const warning = `This namespace is eventual, so ${RACES[write]}, even at the level strong. To rule that out, use a strong namespace: meridian namespace create NAME --mode strong`;
  const print = defaults[ON_LEVEL_WARNING];
  if (print) print(warning);
  else warnOnce(warning, warning);
}
