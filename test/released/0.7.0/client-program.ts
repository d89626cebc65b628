import { type ChangePage, MeridianClient } from '@meridian/client';
import { expect } from 'vitest';

/** What was new in this release, with the types written out, as in the programs of the releases before. */
export const CLIENT_PROGRAM: Readonly<Record<string, (endpoint: string) => Promise<void>>> = {
  'updates whole values by default, and sets one field to null': async (endpoint) => {
    const client = new MeridianClient({ endpoint, whole: true });
    await client.put('address', { street: 'Old Road', floor: 2 });
    await client.update<object>('address', (address) => ({ ...address, street: 'New Road' }));
    await client.update<object>('address', (address) => ({ ...address, floor: null }), { whole: false });
    expect((await client.get('address'))?.value).toEqual({ street: 'New Road', floor: null });
  },

  'updates only a key that exists': async (endpoint) => {
    const refused = new MeridianClient({ endpoint }).update('never-written', () => 1, { create: false });
    await expect(refused).rejects.toMatchObject({ code: 'KEY_NOT_FOUND' });
  },

  'reads the changes of a namespace, and sees that it was created anew': async (endpoint) => {
    const namespace = 'followed';
    const client = new MeridianClient({ endpoint, namespace });
    await client.putNamespace(namespace, {});
    const id: string = await client.namespaceId(namespace);
    await client.put('first', 1);
    const page: ChangePage = await client.changes(namespace, 0);
    expect(page.changes).toMatchObject([{ record: { key: 'first' } }]);
    await client.dropNamespace(namespace);
    await client.putNamespace(namespace, {});
    expect(await client.namespaceId(namespace)).not.toBe(id);
  },
};
