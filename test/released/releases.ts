import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The releases that users come from, oldest first, with their commits. Each has a directory here. */
export const COMMITS = {
  '0.1.0': 'a84666b',
  '0.2.0': '0399b2c',
  '0.3.0': '6beaeba7',
  '0.4.0': 'b3470861',
  '0.5.0': 'd1016794',
  '0.6.0': 'dac2110c',
  '0.7.0': '0425e26f',
  '0.8.0': '3b5259a1',
  '0.9.0': 'c3d4c06c',
  '0.10.0': '777cd4b08',
  '0.11.0': '2d3f318f9',
  '0.12.0': '685c1b8e7',
} as const;

export type Release = keyof typeof COMMITS;

export const RELEASES = Object.keys(COMMITS) as readonly Release[];

/** The only release whose programs must keep working, and whose nodes and client talk to today's. */
export const NEWEST = '0.12.0';

/** Of these, only the stored data is kept. */
export const OLDER_RELEASES = RELEASES.filter((release) => release !== NEWEST);

/** The last release whose embedded stores were in LMDB. Today's version copies such stores when it first opens them. */
export const LAST_WITH_LMDB = '0.2.0';

/** The engine of a release's embedded stores. The names of its files begin with it. */
export function embeddedEngineOf(release: Release): 'lmdb' | 'leveldb' {
  return RELEASES.indexOf(release) <= RELEASES.indexOf(LAST_WITH_LMDB) ? 'lmdb' : 'leveldb';
}

export function releasedPath(release: string, file: string): string {
  return join(import.meta.dirname, release, file);
}

export function releasedText(release: string, file: string): string {
  return readFileSync(releasedPath(release, file), 'utf8');
}
