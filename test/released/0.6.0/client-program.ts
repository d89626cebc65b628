import { MeridianClient, type Overruled } from '@meridian/client';
import { expect } from 'vitest';

/** What was new in this release, with the types written out, as in the programs of the releases before. */
export const CLIENT_PROGRAM: Readonly<Record<string, (endpoint: string) => Promise<void>>> = {
  'learns of a delete that has lost': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const { context } = await client.put('contested', 'seen');
    await client.put('contested', 'unseen');
    await client.delete('contested', { context });
    const overruled: readonly Overruled[] | undefined = (await client.get('contested'))?.overruled;
    expect(overruled).toMatchObject([{ path: [], region: 'us-east' }]);
  },

  'finds the id of a refused request in its error': async (endpoint) => {
    const refused = new MeridianClient({ endpoint }).put('any', 1, { namespace: 'never-created' });
    await expect(refused).rejects.toMatchObject({ code: 'NAMESPACE_NOT_FOUND', requestId: expect.any(String) });
  },
};
