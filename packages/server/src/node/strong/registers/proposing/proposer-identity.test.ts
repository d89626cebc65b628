import { expect, it } from 'vitest';
import { SeededRandom } from '../../../../../../../test/simulation/ports/seeded-random.ts';
import { onStore } from '../../../store/store.testing.ts';
import type { KnownStores } from '../known-stores.ts';
import { ProposerIdentity } from './proposer-identity.ts';

it('has another id after a restart and on a renewed store, so that no ballot is used twice', () =>
  onStore(async ({ store }) => {
    const random = new SeededRandom(1);
    const start = () => new ProposerIdentity(store, {} as KnownStores, random);
    const identity = start();
    const { id } = identity;
    expect(identity.id).toBe(id);
    expect(start().id).not.toBe(id);
    await store.renewId();
    expect(identity.id).not.toBe(id);
  }));
