import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  type ClientOptions,
  type ClusterOptions,
  type DroppedNamespace,
  type Grant,
  type LayoutChange,
  type LayoutInfo,
  type LayoutPlan,
  MeridianClient,
  MeridianRequestError,
  type NewToken,
  type PutOptions,
  type ReadEntry,
  type RoleInfo,
  type TokenInfo,
  type UpgradeStatus,
  type WantedLayout,
} from '@meridian/client';
import { expect } from 'vitest';

interface Cart {
  readonly items: number;
}

/**
 * What was new in this release, with the types written out, as in the program of the release before. `folder` has the
 * certificates of the cluster and of the client `ada`.
 */
export const CLIENT_PROGRAM: Readonly<Record<string, (endpoint: string, folder: string) => Promise<void>>> = {
  'goes on with another node': async (endpoint) => {
    const options: ClusterOptions = { endpoints: ['http://127.0.0.1:1', endpoint], timeoutMs: 30_000 };
    const client = new MeridianClient(options);
    await client.put('several', { items: 3 });
    const cart: ReadEntry<Cart> | undefined = await client.get<Cart>('several');
    expect([cart?.value.items, client.endpoint]).toEqual([3, endpoint]);
    const call = client.get('several', { signal: AbortSignal.abort(new Error('closed')) });
    await expect(call).rejects.toThrow('closed');
  },

  'writes back what it read': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const options: PutOptions = { contentType: 'text/html', expiresAt: '2099-12-31T00:00:00.000Z' };
    await client.put('page', '<p>one</p>', options);
    const entry = await client.get<string>('page');
    await client.put('page', `${entry?.value}<p>two</p>`, entry);
    expect(await client.get('page')).toMatchObject({ ...options, value: '<p>one</p><p>two</p>', conflict: false });
  },

  'logs in with a token or a certificate, over TLS': async (endpoint, folder) => {
    const read = (file: string) => readFileSync(join(folder, file), 'utf8');
    const secure = { endpoint: endpoint.replace('http:', 'https:'), ca: read('authority.pem') };
    const admin = new MeridianClient(secure);
    const grants: readonly Grant[] = [{ verbs: ['read', 'write'], namespace: '*', prefix: 'mine/' }];
    const role: RoleInfo = await admin.putRole('owner', grants);
    expect(await admin.roles()).toContainEqual(role);
    const { id, token }: NewToken = await admin.createToken('laptop', { roles: ['owner'], ttlSeconds: 3_600 });
    const known: readonly TokenInfo[] = await admin.tokens();
    expect(known.find((one) => one.id === id)?.roles).toEqual(['owner']);
    const mine = new MeridianClient({ ...secure, token: () => Promise.resolve(token) });
    await mine.put('mine/a', 1);
    await expect(mine.put('yours/a', 1)).rejects.toMatchObject({ code: 'FORBIDDEN', retry: 'fix' });
    await admin.revokeToken(id);
    await expect(mine.get('mine/a')).rejects.toMatchObject({ code: 'UNAUTHENTICATED', status: 401 });
    await admin.deleteRole('owner');

    const clientCertificate = { certificate: read('ada.pem'), key: read('ada.key') };
    const options: ClientOptions = { ...secure, clientCertificate };
    const ada = new MeridianClient(options);
    expect((await ada.get('mine/a'))?.value).toBe(1);
    await expect(ada.put('mine/a', 2)).rejects.toBeInstanceOf(MeridianRequestError);
  },

  'limits, drops and restores a namespace': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    expect((await client.putNamespace('photos', { quotaBytes: 1_000_000 })).quotaBytes).toBe(1_000_000);
    const { restorableUntil } = await client.dropNamespace('photos');
    const dropped: readonly DroppedNamespace[] = await client.droppedNamespaces();
    const photos = dropped.find(({ name }) => name === 'photos');
    expect(photos?.restorableUntil).toBe(restorableUntil);
    expect((await client.restoreNamespace('photos', photos?.id)).name).toBe('photos');
    expect(await client.dropNamespace('photos', { purge: true })).toEqual({ restorableUntil: null });
  },

  'looks after upgrades and the layout': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const upgrade: UpgradeStatus = await client.finishUpgrade();
    expect([upgrade.isFinished, await client.upgradeStatus()]).toEqual([true, upgrade]);
    const layout: LayoutInfo = await client.layout();
    const wanted: WantedLayout = { regions: layout.regions.map(({ name, stores }) => ({ name, stores })) };
    const plan: LayoutPlan = await client.planLayout(wanted);
    expect([plan.version, plan.moves, plan.refill.keys]).toEqual([layout.version, [], 0]);
    await expect(client.changeLayout(wanted, layout.version + 1)).rejects.toMatchObject({ code: 'LAYOUT_CONFLICT' });
    await expect(client.retireStore('eu-1')).rejects.toMatchObject({ code: 'LAYOUT_CONFLICT' });
    const change: LayoutChange = await client.steerLayoutChange('resume');
    expect([change.phase, await client.layoutChange()]).toEqual(['stable', change]);
  },
};
