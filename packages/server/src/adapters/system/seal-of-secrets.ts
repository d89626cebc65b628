import type { Seal } from '../../ports/seal.ts';
import { deriveKey } from './derive-key.ts';
import { createKeyedSeal } from './keyed-seal.ts';

/** Signs tokens with the first of the cluster's secrets, and accepts tokens that were signed with any of them. */
export function createSealFromSecrets([first, ...more]: readonly [Uint8Array, ...Uint8Array[]]): Seal {
  const [current, ...others] = [first, ...more].map((secret) => createKeyedSeal(deriveKey(secret, 'tokens'))) as [
    Seal,
    ...Seal[],
  ];
  if (others.length === 0) return current;
  return {
    seal: (purpose, payload) => current.seal(purpose, payload),
    open: (purpose, text) => {
      for (const seal of [current, ...others]) {
        const payload = seal.open(purpose, text);
        if (payload) return payload;
      }
      return undefined;
    },
    hasOtherSecrets: true,
  };
}
