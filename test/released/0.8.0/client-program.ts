import { MeridianClient, type NamespaceInfo } from '@meridian/client';
import { expect } from 'vitest';

/** What was new in this release, with explicit types. */
export const CLIENT_PROGRAM: Readonly<Record<string, (endpoint: string) => Promise<void>>> = {
  'creates a namespace with reads at home, only once': async (endpoint) => {
    const namespace = 'at-home';
    const client = new MeridianClient({ endpoint, namespace });
    const created: NamespaceInfo = await client.createNamespace(namespace, { mode: 'strong', localReads: 'home' });
    expect(created).toMatchObject({ mode: 'strong', localReads: 'home' });
    await expect(client.createNamespace(namespace)).rejects.toMatchObject({ code: 'CONDITION_FAILED' });
    await client.put('visits', 1);
    await client.update<number>('visits', (visits = 0) => visits + 1);
    expect((await client.get('visits'))?.value).toBe(2);
  },

  'makes more calls at once than may be in flight': async (endpoint) => {
    const client = new MeridianClient({ endpoint, maxInFlight: 2 });
    await Promise.all(Array.from({ length: 10 }, () => client.increment('in-flight')));
    expect((await client.get('in-flight'))?.value).toBe(10);
  },
};
