import { readFileSync } from 'node:fs';
import { PROTOCOL_VERSION } from '@meridian/core/protocol/protocol';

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
} as const;

export type Release = keyof typeof COMMITS;

export const RELEASES = Object.keys(COMMITS) as readonly Release[];

export const FIRST = '0.1.0';

/** It offered all that earlier releases did, so only its directory says what was offered. */
export const NEWEST = '0.10.0';

/** The oldest release that today's nodes talk to. */
export const OLDEST_PEER = '0.6.0';

/** The oldest release whose responses fit the types of today's client. */
export const OLDEST_SERVER = '0.4.0';

/** The releases whose nodes can be in one cluster with today's. */
export const PEERS = RELEASES.slice(RELEASES.indexOf(OLDEST_PEER));

/** The newest protocol version of each of `PEERS`. */
const PROTOCOLS: Partial<Record<Release, number>> = {
  '0.6.0': 14,
  '0.7.0': 15,
  '0.8.0': 16,
  '0.9.0': 17,
  '0.10.0': 17,
};

/** Whether `meridian upgrade finish` has an effect after an upgrade from this peer, and so prevents a rollback to it. */
export function hasOlderProtocol(peer: Release): boolean {
  const protocol = PROTOCOLS[peer];
  if (protocol === undefined) throw new Error(`Add the protocol version of ${peer} to PROTOCOLS in releases.ts.`);
  return protocol < PROTOCOL_VERSION;
}

/** The last release whose embedded stores were in LMDB. Today's version copies such stores when it first opens them. */
export const LAST_WITH_LMDB = '0.2.0';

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
