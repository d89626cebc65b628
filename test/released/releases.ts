import { readFileSync } from 'node:fs';

/** Commits that users come from, oldest first. Each has a folder here. */
export const RELEASES = ['a84666b', '0399b2c', '6beaeba7', 'b3470861', 'd1016794'] as const;

export type Release = (typeof RELEASES)[number];

export const FIRST = 'a84666b';

/** It offered all that earlier releases did, so only its folder says what was offered. */
export const NEWEST = 'd1016794';

/** Release 0.5.0, the oldest that today's nodes talk to. */
export const OLDEST_PEER = 'd1016794';

/** Release 0.4.0, the oldest whose answers fit the types of today's client. */
export const OLDEST_SERVER = 'b3470861';

/** The releases whose nodes can be in one cluster with today's. */
export const PEERS = RELEASES.slice(RELEASES.indexOf(OLDEST_PEER));

/** The last release whose embedded stores were in LMDB. Today's version copies such stores when it first opens them. */
export const LAST_WITH_LMDB = '0399b2c';

/** The engine of a release's embedded stores. The names of its files begin with it. */
export function embeddedEngineOf(release: Release): 'lmdb' | 'leveldb' {
  return RELEASES.indexOf(release) <= RELEASES.indexOf(LAST_WITH_LMDB) ? 'lmdb' : 'leveldb';
}

/** A text file of a release. */
export function releasedText(release: string, file: string): string {
  return readFileSync(new URL(`./${release}/${file}`, import.meta.url), 'utf8');
}

/** For a test that finds something changed. */
export const ADVICE = `A program written against ${NEWEST} would break. Offer again what is missing here; additions are fine. For a wrong result that must change, see test/released/README.md.`;
