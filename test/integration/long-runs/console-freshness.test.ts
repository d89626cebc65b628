// @module-tag ci

import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { button, useChromium } from '../../support/console-browser.ts';
import { type Demo, startDemo } from '../../support/demo.ts';

const OUT_OF_DATE = 'This may be out of date.';

const { open, openKey } = useChromium(() => Object.values(demo.urls));
let demo: Demo;
beforeAll(async () => {
  demo = await startDemo({ wan: { rttMs: 10 } });
  await demo.waitUntilConnected();
});
afterEach(async () => {
  await demo.heal();
  await demo.waitUntilConnected();
});
afterAll(() => demo?.remove());

it('stops calling a strong key live in an isolated region', async () => {
  await demo.client('us-east').putNamespace('exact', { mode: 'strong' });
  const far = demo.client('us-east', { namespace: 'exact' });
  await far.put('price', 1);
  const page = await openKey(demo.urls['ap-northeast'], 'price', 'exact');
  await page.getByLabel('Value').waitFor();
  await page.getByText('Live', { exact: true }).waitFor();
  await demo.isolate('ap-northeast');
  await far.put('price', 2);
  await page.getByText('Not live: changes from other nodes are not arriving').waitFor();
  await page.locator('article').getByText(OUT_OF_DATE).waitFor();
  await demo.heal();
  await page.getByText('Live', { exact: true }).waitFor();
  await page.locator('article').getByText(OUT_OF_DATE).waitFor({ state: 'detached' });
  expect(await page.getByLabel('Value').inputValue()).toBe('2');
});

it('marks the requests and backups while their node is frozen', async () => {
  const pages = await Promise.all(
    ['Requests', 'Backups'].map(async (view) => {
      const page = await open(demo.urls['us-east']);
      await button(page, view).click();
      await page.getByRole('heading', { name: view }).waitFor();
      expect(await page.getByText(OUT_OF_DATE).count()).toBe(0);
      return page;
    }),
  );
  const pid = await demo.pid('us-east');
  process.kill(pid, 'SIGSTOP');
  try {
    for (const page of pages) await page.getByText(OUT_OF_DATE).waitFor();
  } finally {
    process.kill(pid, 'SIGCONT');
  }
  for (const page of pages) await page.getByText(OUT_OF_DATE).waitFor({ state: 'detached' });
});

it('names a store that does not respond in the headline and on the map', async () => {
  const regions = (await demo.client('us-east').regions()).map((region) =>
    region.name === 'eu-central' ? { ...region, nodes: region.nodes.map((node) => ({ ...node, keys: null })) } : region,
  );
  const page = await open(demo.urls['us-east']);
  await page.route('**/admin/regions', (route) => route.fulfill({ json: { regions } }));
  await page.getByText('The store eu-central-1 is not responding.').waitFor();
  expect(await page.locator('.region', { hasText: 'eu-central' }).textContent()).toContain('has a problem');
});

it("counts a TTL by the node's clock", async () => {
  await demo.client('us-east').put('timed', 1, { ttlSeconds: 600 });
  const page = await openKey(demo.urls['us-east'], 'timed');
  await page.addInitScript('{ const { now } = Date; Date.now = () => now() - 7_200_000; }');
  await page.reload();
  expect(await page.getByText(/^Expires/).innerText()).toMatch(/^Expires in (10|[5-9]) min/);
});

it('says that a search has not reached all keys', async () => {
  const client = demo.client('us-east');
  await client.putNamespace('many', {});
  for (let batch = 0; batch < 5; batch++)
    await client
      .withNamespace('many')
      .batch(Array.from({ length: 900 }, (_none, at) => ({ op: 'put', key: `${batch}-${at}`, value: 1 })));
  const page = await open(demo.urls['us-east']);
  await page.goto(`${demo.urls['us-east']}/console/#Keys?namespace=many&prefix=*-899`);
  await page.getByText('4 found so far. Not all keys have been searched.').waitFor();
  await button(page, 'Search further').click();
  await page.getByText('Not all keys have been searched.').waitFor({ state: 'detached' });
  expect(await page.locator('.list a').count()).toBe(5);
});

it.each([1_280, 375])('keeps the map in place at a width of %i, so that a second click heals', async (width) => {
  const page = await open(demo.urls['us-east'], { viewport: { width, height: 740 } });
  const marker = page.locator('.region', { hasText: 'us-east' }).locator('.halo');
  await page.getByText('3 regions are connected.').waitFor();
  const map = page.locator('.map');
  const before = await map.boundingBox();
  await marker.click({ force: true });
  await page.getByText('Quorum and strong requests fail.').waitFor();
  expect(await map.boundingBox()).toEqual(before);
  await page.mouse.down();
  await page.mouse.up();
  await page.getByText('3 regions are connected.').waitFor();
});
