// @module-tag release/runbooks

// The recoveries from backups in docs/operations, and that of a dropped namespace.

import { globSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseClusterFile } from '@meridian/server/config/cluster-file';
import { describe, expect, it } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { freeBasePort } from '../../support/free-ports.ts';
import { Section } from '../../support/manual.ts';
import { MeridianProcess } from '../../support/meridian-process.ts';
import { EXAMPLE_TIME, NAMESPACES, ONE_NODE, Rehearsal, type Setup, THREE_REGIONS } from './rehearsal.testing.ts';
import { forEachNamespace, restoreEverything } from './runbooks.testing.ts';

const section = (heading: string) => new Section('operations/backups.md', heading);

/** A command from the table of restores. */
function restoring(beginning: string, time: string): string {
  const page = section('Restore');
  return `meridian backup ${page.quoted(beginning)} ${page.quoted('--key-file')}`
    .replace('15m', time)
    .replace(EXAMPLE_TIME, time);
}

const inEachNamespace = (line: string) => NAMESPACES.map((name) => `${line} --namespace ${name}`);

describe.each<Setup>([{ replicas: 1, regions: ONE_NODE }, { replicas: 3 }])('with $replicas replicas', (setup) => {
  it('keys and namespaces come back after a mistake', async (test) => {
    const play = await Rehearsal.begin(setup, test);
    const [good, time] = [play.data, new Date().toISOString()];
    await play.work();
    await play.backedUp();
    expect(await play.run(restoring('list', time))).toContain('eu-1');
    expect(await play.run(...inEachNamespace(restoring('get', time)))).toMatch(/^2\s*2\s*$/);
    const byPrefix = restoring('restore main --prefix', time);
    for (const line of inEachNamespace(byPrefix))
      expect(await play.attempt(line)).toMatchObject({ code: 1, err: expect.stringMatching(/differs.*cart:7/) });
    play.data = new Map([...good, ...play.data]);
    await play.expectData();
    // The mistake came before the next restore point, so some keys may be named as uncertain.
    for (const line of inEachNamespace(`${byPrefix} --replace`))
      expect((await play.attempt(line)).err).not.toMatch(/differs|no restore point/);
    const mixed = new Map([...play.data, ...good]);
    const printed = await play.run(...forEachNamespace([restoring('restore main --namespace', time)]));
    play.data = good;
    await play.expectData();
    await play.run(...(printed.match(/meridian namespace restore .*/g) ?? []));
    play.data = mixed;
    await play.expectData();
    const dropping = new Section('guide/namespaces.md', 'Dropping and restoring').commands();
    for (const name of NAMESPACES) await play.run(...dropping.map((line) => line.replace('baskets', name)));
    await play.expectRecovered();
  });

  it('a corrupt backup is found, and replaced', async (test) => {
    const play = await Rehearsal.begin(setup, test);
    await play.work();
    await play.backedUp();
    const objects = globSync(play.path('backups/stores/eu-1.*/*/*')).filter((name) => !name.endsWith('.json'));
    truncateSync(
      objects.reduce((one, other) => (statSync(other).size > statSync(one).size ? other : one)),
      100,
    );
    const page = new Section('operations/runbooks.md', 'A corrupted backup');
    const restore = `${restoring('restore main --namespace', new Date().toISOString())} --as copy`;
    if (setup.replicas === 1) {
      const rejected = await play.attempt(restore.replace('orders', 'default'));
      expect(rejected.code).toBe(1);
      const [advice] = /--at \d[^"]+|--allow-missing/.exec(rejected.err) ?? [];
      await play.run(`${restore.replace('orders', 'default')} ${advice}`);
    } else {
      await play.run(restore);
      expect(await play.shown('copy')).toEqual(play.data);
    }
    const verified = await play.attempt(`${page.quoted('meridian backup verify')} --key-file backup.key`);
    expect(verified).toMatchObject({ code: 1, err: expect.stringContaining('damaged') });
    await play.run(page.quoted('meridian backup create'));
    await play.expectRecovered();
  });

  it('data, tokens and backups come back after the loss of everything, twice', async (test) => {
    const play = await Rehearsal.begin(setup, test);
    await play.client().putNamespace('locks', { mode: 'strong' });
    await play.client().putRole('locker', [{ verbs: ['read', 'write'], namespace: 'locks' }]);
    const { token } = await play.client().createToken('shop', { roles: ['locker'] });
    const shop = play.cluster.client('eu-1', { token, namespace: 'locks' });
    for (const round of ['first', 'second']) {
      await shop.put('lock', round);
      const count = () => shop.increment('sold', 1, { idempotencyKey: round });
      const sold = await count();
      await play.backedUp();
      // The backup may lack this one, whose version is known only to the client.
      const { head } = await shop.put('lock', round);
      await play.loseDisks(...play.cluster.nodes);
      await restoreEverything(play);
      expect([(await shop.get('lock'))?.value, await count()]).toEqual([round, sold]);
      await expect(shop.put('lock', 'stale', { ifMatch: head.etag })).rejects.toMatchObject({ status: 412 });
      expect((await shop.put('lock', 'next')).head.version).toBeGreaterThan(head.version ?? Number.NaN);
    }
    await play.expectRecovered();
    const listed = (await play.run('meridian backup list main --json')).match(/(?<="clusterNumber":)\d/g);
    expect(listed).toEqual('123'.split('').flatMap((number) => play.cluster.nodes.map(() => number)));
    const first = await play.run(
      'meridian backup get main lock --namespace locks --key-file backup.key --cluster-number 1',
    );
    expect(first.trim()).toBe('"first"');
  });

  it('a comparison raises no alarm while clients write, delete and let keys expire', async (test) => {
    const play = await Rehearsal.begin(setup, test);
    let isBusy = true;
    const keepBusy = async (node: string, namespace: string): Promise<void> => {
      const client = play.client(node, namespace);
      for (let at = 0; isBusy; at++) {
        const key = (before: number) => `${node}:${at - before}`;
        await client.batch([
          { op: 'put', key: key(0), value: at, ...(at % 3 === 0 && { ttl: 1 }) },
          { op: 'touch', key: key(7), ttl: at % 2 ? 1 : 1_000 },
          { op: 'delete', key: key(14) },
          { op: 'increment', key: 'visits' },
        ]);
        await sleep(100);
      }
    };
    const compareOften = async (): Promise<void> => {
      for (let times = 0; times < 4; times++) {
        await play.backedUp();
        for (const counts of await play.compare()) expect(counts?.equal).toBeGreaterThanOrEqual(play.data.size);
      }
    };
    await Promise.all([
      ...play.cluster.nodes.flatMap((node) => NAMESPACES.map((namespace) => keepBusy(node, namespace))),
      compareOften().finally(() => {
        isBusy = false;
      }),
    ]);
  });
});

it.for<Setup>([{ replicas: 1, regions: { ...THREE_REGIONS, 'eu-central': ['eu-1', 'eu-2'] } }, { replicas: 3 }])(
  'with $replicas replicas, deleted keys come back from a copy of one store',
  async (setup, test) => {
    const play = await Rehearsal.begin(setup, test);
    const page = new Section('operations/runbooks.md', 'A copy of one store');
    if (setup.replicas === 3) {
      // From now on, the stores hold a layout with the addresses of all nodes.
      await play.client().putNamespace('default', { placement: { 'eu-central': 1 } });
      await eventually(async () => (await play.client().layoutChange()).phase === 'stable', { what: 'the move' });
    }
    await play.stop('eu-1');
    await play.run(page.quoted('cp '));
    await play.start('eu-1');
    await play.until('meridian status --check');
    for (const client of NAMESPACES.map((name) => play.client(play.node, name)))
      for (const key of play.data.keys())
        if ((await client.ring(key)).preferenceList.some(({ store }) => store === 'eu-1')) await client.delete(key);
    expect((await play.shown('orders')).size).toBeLessThan(play.data.size);

    const port = await freeBasePort(2);
    const withPorts = (text: string) => text.replace(':8099', `:${port}`).replace(':9099', `:${port + 1}`);
    writeFileSync(play.path('backup.yaml'), withPorts(page.blocks('yaml').join('')));
    const [makeSecret = '', serve = '', ...transfer] = page.commands().map(withPorts);
    await play.run(makeSecret);
    const original = parseClusterFile(play.cluster.file, readFileSync(play.cluster.file, 'utf8')).cluster;
    const copy = new MeridianProcess(serve.replace('production', original).split(' ').slice(1), {
      folder: play.cluster.directory,
    });
    test.onTestFinished(async () => void (await copy.kill()));
    await copy.waitFor('the copy is ready', () => copy.events('ready').length > 0);
    await play.run(...forEachNamespace(transfer));
    // It has looked for no other node.
    expect(copy.events().filter(({ peer }) => peer !== undefined)).toEqual([]);
    await play.expectRecovered();
  },
);
