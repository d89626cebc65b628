import { readFileSync } from 'node:fs';

/** Commits that users come from, oldest first. Each has a folder here. */
export const RELEASES = ['a84666b', '0399b2c'] as const;

export type Release = (typeof RELEASES)[number];

export const FIRST = 'a84666b';

/** It offered all that earlier releases did, so only its folder says what was offered. */
export const NEWEST = '0399b2c';

/** A text file of a release. */
export function releasedText(release: string, file: string): string {
  return readFileSync(new URL(`./${release}/${file}`, import.meta.url), 'utf8');
}

/** For a test that finds something changed. */
export const ADVICE = `A program written against ${NEWEST} would break. Offer again what is missing here; additions are fine. For a wrong result that must change, see test/released/README.md.`;
