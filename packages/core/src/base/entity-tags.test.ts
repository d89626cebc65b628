import { describe, expect, it } from 'vitest';
import { headerMatchesEtag, headerMatchesVersion, rawValueEtag, versionTagOf } from './entity-tags.ts';

/** How proxies change a tag when they compress a response. */
const changes: readonly ((tag: string) => string)[] = [
  (tag) => `"${tag}"`,
  (tag) => `W/"${tag}"`,
  (tag) => `"${tag}-gzip"`,
  (tag) => `"${tag}-br"`,
  (tag) => `"${tag}-zstd"`,
  (tag) => `"${tag}--gzip"`,
  (tag) => `W/"${tag}-gzip"`,
];

describe('entity tags', () => {
  it('identify their version in both forms, also if a proxy has changed them', () => {
    // The second and third tag end like a suffix. Tags of eventual namespaces may do so by chance.
    for (const tag of ['v3.1', 'aaaaaaaaaaaaaaaaa-br', 'aaaaaaaaaaaaaaaa-raw']) {
      for (const change of changes) {
        expect(headerMatchesVersion(change(tag), tag), change(tag)).toBe(true);
        expect(headerMatchesVersion(change(rawValueEtag(tag)), tag), change(rawValueEtag(tag))).toBe(true);
        expect(headerMatchesEtag(change(tag), tag)).toBe(true);
        expect(headerMatchesEtag(change(rawValueEtag(tag)), rawValueEtag(tag))).toBe(true);
        expect(headerMatchesEtag(change(rawValueEtag(tag)), tag)).toBe(false);
        expect(headerMatchesEtag(change(tag), rawValueEtag(tag))).toBe(false);
        expect(headerMatchesVersion(change(tag), 'v4.1')).toBe(false);
      }
    }
  });

  it('are found in a list', () => {
    expect(headerMatchesEtag('"a", W/"b" ,"c"', 'b')).toBe(true);
    expect(headerMatchesVersion('"a","b-raw"', 'b')).toBe(true);
    expect(headerMatchesEtag('*', 'b')).toBe(true);
    expect(headerMatchesVersion(' * ', 'b')).toBe(true);
    for (const header of ['b', '', '"ab"', '"b ', '"b "']) expect(headerMatchesVersion(header, 'b')).toBe(false);
  });

  it('become the tag of the version without their suffixes', () => {
    expect(versionTagOf('v3.1-raw-gzip')).toBe('v3.1');
    expect(versionTagOf('v3.1')).toBe('v3.1');
  });
});
