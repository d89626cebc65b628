import { expect, it } from 'vitest';
import { sha256 } from './sha256.ts';
import { xxh3Hashes } from './xxh3-hashes.ts';

it('hashes never change, because the places of keys and the stored tokens depend on them', () => {
  expect(xxh3Hashes.text('abc')).toBe(0x78af_5f94_892f_3950n);
  expect(xxh3Hashes.bytes(Buffer.from('Ä'))).toBe(xxh3Hashes.text('Ä'));
  expect(sha256('Ä')).toBe('2fe5ca1c1a3d50bd92f1d3cf6da34ceddabe02022b2a0183ab0b805ada6f787a');
});
