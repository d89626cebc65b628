import { FIRST_VALUES, type Holding, INVALID_KEYS } from './boundaries.ts';
import type { Draws } from './draws.ts';
import type { Step } from './steps.ts';

export const HOLDINGS = Object.keys(FIRST_VALUES) as Holding[];

/** What the steps of one case are drawn for. */
export interface Scope {
  readonly draws: Draws;
  readonly namespace: string;
  readonly settings: Readonly<Record<string, unknown>>;
  readonly isStrong: boolean;
  readonly keys: Readonly<Record<Holding, string>>;
}

/** Draws the steps that try one operation. */
export type StepSource = (scope: Scope) => readonly Step[];

/** Mostly the key that suits an operation, and otherwise one of another type, or an invalid one. */
export function drawKey({ draws, keys }: Scope, suitable?: Holding): string {
  if (draws.chance(0.01)) return draws.deal(INVALID_KEYS);
  return keys[suitable && draws.chance(0.75) ? suitable : draws.deal(HOLDINGS)];
}

/** How often to send an option that only one mode honours. The other mode gets it rarely, and must reject it. */
export function shareIn({ isStrong }: Scope, mode: 'eventual' | 'strong', share: number): number {
  return isStrong === (mode === 'strong') ? share : 0.02;
}
