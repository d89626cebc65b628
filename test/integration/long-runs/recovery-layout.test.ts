// @module-tag release/runbooks

// The recoveries of nodes, regions and layouts in docs/operations, and that from a leaked secret.

import { readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { Section } from '../../support/manual.ts';
import { Rehearsal } from './rehearsal.testing.ts';
import { acceptLoss, replaceDisks } from './runbooks.testing.ts';

const section = (heading: string) => new Section('operations/runbooks.md', heading);
const [RETIRE = ''] = section('Retiring a lost store').commands();

describe.each([1, 3])('with %i replicas', (replicas) => {
  it('one region is down, then two, and then the secret leaks', async (test) => {
    const play = await Rehearsal.begin({ replicas }, test);
    await play.kill('ap-1');
    await play.work();
    await play.kill('eu-1');
    await play.client().put('alone', 1);
    await play.start('eu-1');
    await play.expectData();
    await play.work();
    await play.start('ap-1');
    await play.expectData();
    await play.run(...new Section('operations/security.md', 'Replacing the cluster secret').commands());
    await play.stop(...play.cluster.nodes);
    await play.run('cp next.secret cluster.secret');
    await play.start(...play.cluster.nodes);
    await play.expectRecovered();
    expect((await play.client('ap-1').get('alone'))?.value).toBe(1);
  });

  it('a node that has started with a wrong cluster file gets the right one', async (test) => {
    const play = await Rehearsal.begin({ replicas }, test);
    const right = readFileSync(play.cluster.file, 'utf8');
    await play.stop('eu-1');
    writeFileSync(play.cluster.file, right.replace('"name":"eu-1"', '$&,"capacity":2'));
    await play.start('eu-1');
    await expect.poll(async () => (await play.client().layout()).differingNodes, { timeout: 30_000 }).toEqual(['eu-1']);
    await play.client('eu-1', 'carts').get('cart:7');
    await play.stop('eu-1');
    writeFileSync(play.cluster.file, right);
    await play.start('eu-1');
    await play.expectRecovered();
  });

  it('a change that a store holds up is cancelled', async (test) => {
    const play = await Rehearsal.begin({ replicas }, test);
    const page = new Section('operations/changing-the-layout.md', 'Procedure');
    const { placement } = await play.client().namespace('orders');
    await play.run(page.quoted('meridian namespace create').replace('NAME', 'orders').replace('...', 'us-east=1'));
    await play.kill('ap-1');
    await play.run(page.quoted('meridian layout cancel'));
    await play.start('ap-1');
    await eventually(async () => (await play.client().layoutChange()).phase === 'stable', { what: 'the way back' });
    expect(await play.client().namespace('orders')).toMatchObject({ placement });
    await play.expectRecovered();
  });
});

it('a retired store comes back with the writes that only it has, and without what was deleted meanwhile', async (test) => {
  const play = await Rehearsal.begin({ replicas: 3 }, test);
  const idOfStore = async () => (await play.client('eu-1').health()).store.id;
  const formerId = await idOfStore();
  expect(await play.attempt(RETIRE)).toMatchObject({ code: 4, err: expect.stringContaining('is up') });
  await play.stop('us-1', 'ap-1');
  await play.client('eu-1').put('young', 1);
  await play.kill('eu-1');
  await play.start('us-1', 'ap-1');
  await play.until(RETIRE);
  await play.work();
  for (const node of ['us-1', 'ap-1']) {
    const rows = async () =>
      (await play.client(node).changes('carts', 0)).changes.filter(({ record }) => record.siblings.length > 0);
    await eventually(async () => (await rows()).length === play.data.size, { what: 'the removal of the deleted keys' });
  }
  await play.start('eu-1');
  await play.expectRecovered();
  expect(await idOfStore()).not.toBe(formerId);
  expect((await play.client().layout()).retired).toMatchObject([{ store: 'eu-1', returnedAs: await idOfStore() }]);
  for (const node of play.cluster.nodes)
    await test.expect.poll(() => play.client(node).get('young')).toMatchObject({ value: 1 });
});

it.for(['old', 'empty'])('a second disk is lost, and the retired store returns with an %s one', async (disk, test) => {
  const play = await Rehearsal.begin({ replicas: 3 }, test);
  await (disk === 'old' ? play.kill('eu-1') : play.loseDisks('eu-1'));
  await play.until(RETIRE);
  await play.work();
  await play.loseDisks('ap-1');
  await play.start('eu-1', 'ap-1');
  await play.filled();
  if (disk === 'empty' || (await play.run('meridian status')).includes('accept-loss')) await acceptLoss(play);
  await play.expectRecovered();
});

it.for([
  { replicas: 1, lost: ['eu-1'] },
  { replicas: 2, lost: ['eu-1'] },
  { replicas: 3, lost: ['eu-1', 'eu-2'] },
])('with $replicas replicas, one of two regions is lost for good', async ({ replicas, lost }, test) => {
  const play = await Rehearsal.begin({ replicas, regions: { 'us-east': ['us-1'], 'eu-central': lost } }, test);
  if (replicas === 2) await play.work();
  await play.loseDisks(...lost);
  await play.run('meridian put cart tea');
  expect(await play.attempt('meridian get cart:7 --namespace orders --timeout-ms 500')).toMatchObject({ code: 1 });
  await replaceDisks(play, lost, replicas === 1);
  await play.run(section('One of two regions is lost').quoted('meridian status'));
  await play.expectRecovered();
});
