import { describe, expect, it } from 'vitest';
import { deriveKey } from './derive-key.ts';
import { createKeyedSeal } from './keyed-seal.ts';
import { createSealFromSecrets } from './seal-of-secrets.ts';

const [old, next, foreign] = ['old', 'next', 'foreign'].map((text) => new TextEncoder().encode(text)) as [
  Uint8Array,
  Uint8Array,
  Uint8Array,
];
const payload = new Uint8Array([1, 2, 3]);

describe('the seal of several secrets', () => {
  it('seals with the first one, and opens what any of them has sealed', () => {
    const both = createSealFromSecrets([next, old]);
    expect(both.seal('context', payload)).toBe(createSealFromSecrets([next]).seal('context', payload));
    for (const secret of [next, old])
      expect(both.open('context', createSealFromSecrets([secret]).seal('context', payload))).toEqual(payload);
    expect(both.open('session', both.seal('context', payload))).toBeUndefined();
    expect(both.open('context', createSealFromSecrets([foreign]).seal('context', payload))).toBeUndefined();
  });

  it('is the seal of nodes that know one secret only', () => {
    const one = createSealFromSecrets([old]);
    expect(one.seal('context', payload)).toBe(createKeyedSeal(deriveKey('old', 'tokens')).seal('context', payload));
    expect(one.hasOtherSecrets).toBeUndefined();
  });
});
