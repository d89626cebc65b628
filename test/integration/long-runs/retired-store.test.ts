// @module-tag release/recovery

import { afterEach, expect, it } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { runMeridian } from '../../support/meridian-process.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'] as const;
const DELETED = Array.from({ length: 30 }, (_none, at) => `deleted-${at}`);

let cluster: Cluster | undefined;
afterEach(async () => {
  await cluster?.remove();
  cluster = undefined;
});

it('brings a retired store back with the writes that only it has, and without what was deleted meanwhile', async () => {
  const started = await newCluster({ us: ['us-1'], eu: ['eu-1'], ap: ['ap-1'] });
  cluster = started;
  const options = { args: ['--wan-lab'] };
  await started.startAll(options);
  const [us, eu, ap] = NODES.map((node) => started.client(node)) as [Client, Client, Client];
  const retire = () =>
    runMeridian(['layout', 'retire', 'ap-1', '--yes', '--endpoint', started.url('us-1')], { folder: started.folder });
  const valueAt = async (client: Client, key: string) => (await client.get(key))?.value;

  await Promise.all(DELETED.map((key) => us.put(key, 'old')));
  await eventually(async () => (await valueAt(ap, DELETED.at(-1) as string)) === 'old', { what: 'the values in ap' });
  await eventually(async () => (await us.health()).layout?.version != null, {
    what: 'a layout that the nodes agreed on',
  });
  const refused = await retire();
  expect([refused.code, refused.stderr.join('\n')]).toEqual([4, expect.stringContaining('is up')]);

  await started.changeWan({
    split: [
      ['ap', 'us'],
      ['ap', 'eu'],
    ],
  });
  await ap.put('young', 'only in ap');
  const formerId = (await ap.health()).store.id;
  await started.process('ap-1').kill();
  await started.changeWan({ heal: true }).catch(() => undefined);
  await eventually(async () => (await retire()).code === 0, { what: 'the retirement', everyMs: 500 });
  expect((await us.health()).layout?.retired).toEqual(['ap-1']);
  await Promise.all(DELETED.map((key) => us.delete(key)));
  await eventually(async () => (await valueAt(eu, DELETED.at(-1) as string)) === undefined, {
    what: 'the deletes in eu',
  });

  for (const client of [us, eu])
    await eventually(async () => (await client.health()).store.keys === 0, {
      what: 'the removal of the deleted keys',
      everyMs: 500,
    });

  await started.start('ap-1', options);
  await started.waitUntilConnected();
  expect((await ap.health()).store.id).not.toBe(formerId);
  expect((await us.layout()).retired).toMatchObject([{ store: 'ap-1', returnedAs: (await ap.health()).store.id }]);
  for (const client of [us, eu, ap]) {
    await eventually(async () => (await valueAt(client, 'young')) === 'only in ap', { what: 'the write of ap' });
    for (const key of DELETED)
      for (const consistency of ['eventual', 'quorum'] as const)
        expect(await client.get(key, { consistency }), key).toBeUndefined();
  }
});

type Client = ReturnType<Cluster['client']>;
