import { expect } from 'vitest';
import { NEWEST } from './releases.ts';

/** The things of the last release that tests compare with today's. */
export type Pin =
  | 'HTTP API'
  | 'error codes'
  | 'command line'
  | 'settings'
  | 'leveldb metrics'
  | 'postgres metrics'
  | 'imports'
  | 'HTTP program'
  | 'client program'
  | "client program with the release's client"
  | 'shell session';

interface Break {
  readonly pin: Pin;
  /** The line that the pin's test reports, or the name of the program's step that fails. */
  readonly difference: string;
  /** Words of its entry under "Unreleased" in the changelog. */
  readonly changelog: string;
}

/** What the last release documented, and no longer works by intention. */
export const BREAKS: readonly Break[] = [
  ...['/kv/batch', '/namespaces/{ns}/kv/batch'].map(
    (path): Break => ({
      pin: 'HTTP API',
      difference: `POST ${path}: the body (application/json) no longer has the field "automatic"`,
      changelog: 'the field `automatic`',
    }),
  ),
  {
    pin: 'HTTP API',
    difference: 'POST /admin/restore/{ns}: the body (application/json) no longer has the field "formerIds"',
    changelog: 'reject `formerIds`',
  },
  {
    pin: 'HTTP API',
    difference:
      'POST /admin/restore/{ns}: the body (application/json).formerGeneration has a maximum of 1000000, before 1000000000',
    changelog: '`formerGeneration` is at most 1,000,000',
  },
  ...[
    'POST /admin/rebalance: the body (application/json).layout.regions[].nodes[].http',
    'POST /admin/rebalance: the body (application/json).layout.regions[].nodes[].peer',
    'PUT /admin/layout: the body (application/json).regions[].nodes[].http',
    'PUT /admin/layout: the body (application/json).regions[].nodes[].peer',
  ].map(
    (field): Break => ({
      pin: 'HTTP API',
      difference: `${field} has a maxLength of 260, before 300`,
      changelog: 'at most 260 characters',
    }),
  ),
  ...[
    'sees concurrent values, and resolves them',
    'brings a hidden value back',
    'deletes only what the context in its body has seen',
    'lists only the keys with conflicts',
  ].map((difference): Break => ({ pin: 'HTTP program', difference, changelog: 'a context is a condition' })),
  ...(['client program', "client program with the release's client"] as const).flatMap((pin) =>
    [
      'resolves concurrent values',
      'guards values in namespaces',
      'learns of a delete that has lost',
      'merges siblings in an update',
    ].map((difference): Break => ({ pin, difference, changelog: 'a context is a condition' })),
  ),
  { pin: 'client program', difference: 'writes back what it read', changelog: 'reject an entry from `get`' },
];

export const ADVICE = `A program that follows the manual of ${NEWEST} would break. Make it work again, or list the break in test/released/breaks.ts. Remove a listed break that no longer exists.`;

function listedBreaks(pin: Pin): readonly string[] {
  return BREAKS.filter((listed) => listed.pin === pin).map(({ difference }) => difference);
}

export function expectOnlyListedBreaks(pin: Pin, differences: readonly string[]): void {
  expect(differences.toSorted(), ADVICE).toEqual(listedBreaks(pin).toSorted());
}

/** Runs all steps in order. Those that are listed as breaks must fail, and no others. */
export async function expectStepsToWork(
  pin: Pin,
  steps: readonly (readonly [name: string, run: () => unknown])[],
): Promise<void> {
  const failed: string[] = [];
  for (const [name, run] of steps) {
    try {
      await run();
    } catch (cause) {
      if (!listedBreaks(pin).includes(name)) throw new Error(`"${name}" fails. ${ADVICE}`, { cause });
      failed.push(name);
    }
  }
  expectOnlyListedBreaks(pin, failed);
}
