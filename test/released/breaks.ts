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
  {
    pin: 'HTTP API',
    difference: 'GET /admin/machine: the answer 200 no longer has the field "emptyNodesWait"',
    changelog: '`GET /admin/machine` no longer reports it',
  },
  {
    pin: 'HTTP program',
    difference: 'overwrites a merge in its region with a put that has `refuse`',
    changelog: 'gets `412` after a merge in its region',
  },
  {
    pin: 'HTTP program',
    difference: 'sends an automatic batch where the node offers it, as the client does',
    changelog: '`Meridian-Batching` is now a list',
  },
  {
    pin: 'HTTP program',
    difference: 'drops a namespace',
    changelog: '?confirm=',
  },
  {
    pin: 'HTTP program',
    difference: 'restores a dropped namespace',
    changelog: '?confirm=',
  },
  {
    pin: 'HTTP program',
    difference: 'is told of a misspelt header',
    changelog: 'Meridian-*',
  },
  {
    pin: 'client program',
    difference: 'updates a value',
    changelog: "merge: 'fields'",
  },
  {
    pin: 'client program',
    difference: 'updates whole values by default, and sets one field to null',
    changelog: "merge: 'fields'",
  },
  {
    pin: 'client program',
    difference: 'updates only a key that exists',
    changelog: "merge: 'fields'",
  },
  {
    pin: "client program with the release's client",
    difference: 'drops a namespace',
    changelog: '?confirm=',
  },
  {
    pin: "client program with the release's client",
    difference: 'limits, drops and restores a namespace',
    changelog: '?confirm=',
  },
  {
    pin: "client program with the release's client",
    difference: 'sees that a namespace was created anew',
    changelog: '?confirm=',
  },
  {
    pin: 'shell session',
    difference: 'meridian import repeated.csv --prefix repeated:',
    changelog: '`--last-wins`',
  },
  {
    pin: 'shell session',
    difference: 'meridian import utf-32.csv --prefix wide:',
    changelog: '`--encoding utf-32`',
  },
  {
    pin: 'shell session',
    difference: 'meridian get source:a',
    changelog: 'a column that has nothing else',
  },
  {
    pin: 'shell session',
    difference: 'meridian get worker:page',
    changelog: 'Cloudflare KV values are stored as text',
  },
  {
    pin: 'command line',
    difference: 'meridian backup get --namespace: is not set where it is left out, before "default"',
    changelog: 'now follow `MERIDIAN_NAMESPACE`',
  },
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
