// @module-tag ci

import { createHash } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import type { RegionStatus } from '@meridian/client/api/types';
import type { Request } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { button, link, useChromium } from '../../support/console-browser.ts';
import { type Demo, startDemo } from '../../support/demo.ts';
import { eventually } from '../../support/eventually.ts';

const VALUE_BYTES = 8 * 1024 * 1024 - 1024;
const PHONE = { width: 375, height: 740 };

let demoUrls: readonly string[] = [];
const { open, openKey } = useChromium(() => demoUrls);

describe('the console of the demo', () => {
  let demo: Demo;
  beforeAll(async () => {
    demo = await startDemo({ wan: { rttMs: 10 } });
    demoUrls = Object.values(demo.urls);
    await demo.waitUntilConnected();
  });
  afterAll(() => demo?.remove());

  it('cuts and heals a link between two other regions, and shows the relay', async () => {
    const page = await open(demo.urls['us-east']);
    await page.getByText('3 regions are connected.', { exact: true }).waitFor();
    await page.getByText('no access control').waitFor();
    expect(
      await page
        .getByRole('row', { name: /us-east-1/ })
        .getByRole('cell')
        .last()
        .innerText(),
    ).not.toContain('MiB');
    await button(page, 'Cut the link between eu-central and ap-northeast').press('Enter');
    await page
      .getByText('The link between eu-central and ap-northeast is down. Traffic goes through us-east.')
      .waitFor();
    await page.locator('.link', { hasText: 'via us-east' }).waitFor();
    await expect.poll(() => page.locator('.link.relay').count()).toBe(2);
    await demo.client('eu-central').put('relayed', 1);
    await eventually(() => demo.client('ap-northeast').get('relayed'), { what: 'the relayed write' });
    // One of the two may have heard of it later than the other.
    await expect
      .poll(async () => (await demo.client('ap-northeast').wan()).cut)
      .toEqual([['eu-central', 'ap-northeast']]);
    await button(page, 'Heal the link between eu-central and ap-northeast').press('Enter');
    await page.getByText('3 regions are connected.', { exact: true }).waitFor();
  });

  it('isolates a region with a click, and reconnects it with the keyboard', async () => {
    const page = await open(demo.urls['us-east']);
    await button(page, 'Isolate ap-northeast').click();
    await page.getByText('ap-northeast is cut off from all other regions.').waitFor();
    await demo.client('ap-northeast').put('isolated', 1);
    await button(page, 'Reconnect ap-northeast').press('Space');
    await eventually(() => demo.client('us-east').get('isolated'), { what: 'the write of the isolated region' });
    await demo.waitUntilConnected();
  });

  it('says that a region does not respond, and what still works', async () => {
    const page = await open(demo.urls['us-east']);
    const pid = await demo.pid('ap-northeast');
    process.kill(pid, 'SIGSTOP');
    try {
      await page.getByText('ap-northeast is not responding.', { exact: true }).waitFor();
      await page.getByText('Quorum and strong requests work.').waitFor();
      expect(await page.locator('.region', { hasText: 'ap-northeast' }).textContent()).not.toContain('connected');
      await page.getByRole('row', { name: 'ap-northeast-1 is unreachable.' }).first().waitFor();
      await demo.client('us-east').put('majority', 1, { consistency: 'quorum' });
    } finally {
      process.kill(pid, 'SIGCONT');
    }
    await demo.waitUntilConnected();
    await demo.isolate('us-east');
    await page.getByText('us-east is cut off from all other regions.').waitFor();
    await page.getByText('Quorum and strong requests fail.').waitFor();
    await demo.heal();
    await demo.waitUntilConnected();
  });

  it('shows the CPU, memory, free disk and request rate of another node', async () => {
    const page = await open(demo.urls['us-east']);
    const row = page.locator('.nodes tr', { hasText: 'eu-central-1' });
    const isShown = async () => {
      await demo.client('eu-central').get('any');
      return /\d%\t[\d.]+ [MG]iB\t[\d.]+ [MGT]iB\t<?[1-9]/.test(await row.innerText());
    };
    await eventually(isShown, { what: 'the load of eu-central-1' });
  });

  it("shows each node's engine, and the hit rate if a node has a cache", async () => {
    const page = await open(demo.urls['us-east']);
    await page.getByRole('row', { name: /^eu-central-1 .* leveldb / }).waitFor();
    expect(await page.getByText('Cache hits').count()).toBe(0);
    const storage = { engine: 'postgres', cache: { reads: 4, hits: 3, hitRate: 0.75 } };
    const regions = (await demo.client('us-east').regions()).map((region) => ({
      ...region,
      nodes: region.nodes.map((node) => ({ ...node, ...storage })),
    }));
    await page.route('**/admin/regions', (route) => route.fulfill({ json: { regions } }));
    await page.getByRole('row', { name: /^eu-central-1 .* postgres 75% / }).waitFor();
  });

  it('draws the operations that the node has counted', async () => {
    const client = demo.client('us-east');
    await client.put('counted', 1);
    const isCounted = async () => (await client.history()).periods.some(({ operations }) => operations > 0);
    await eventually(isCounted, { what: 'a period with operations' });
    const page = await open(demo.urls['us-east']);
    const latency = page.getByRole('figure', { name: 'Latency' });
    expect(await latency.locator('path.first').getAttribute('d')).toMatch(/^M[\d.]+ [\d.]+h0/);
    await page.getByRole('figure', { name: 'Replication lag' }).getByText('eu-central').waitFor();
    await latency.getByRole('img').hover();
    await page.getByText('in the ten seconds before').waitFor();
  });

  it('shows concurrent values side by side, and keeps the one that is chosen', async () => {
    await demo.isolate('eu-central');
    await demo.client('us-east').put('cart:7', { tea: 1 });
    await demo.client('eu-central').put('cart:7', { tea: 2 });
    await demo.heal();
    const page = await open(demo.urls['us-east']);
    await button(page, 'Keys').click();
    await link(page, 'cart:7 conflict').click();
    const winner = (await demo.client('us-east').get<{ tea: number }>('cart:7'))?.value.tea;
    expect(await page.locator('section', { hasText: 'Winner' }).innerText()).toContain(`"tea": ${winner}`);
    await page.locator('section', { hasText: '"tea": 2' }).getByRole('button', { name: 'Keep this' }).click();
    await page.getByLabel('Value').waitFor();
    const kept = async () => {
      const entry = await demo.client('eu-central').get('cart:7');
      return entry?.siblings === undefined && entry?.value;
    };
    expect(await eventually(kept, { what: 'one value' })).toEqual({ tea: 2 });
  });

  it('names the field of a conflict, and keeps all other changes with the chosen value', async () => {
    await demo.client('us-east').put('cart:8', { items: { tea: 1 } });
    await eventually(() => demo.client('eu-central').get('cart:8'), { what: 'the cart in eu-central' });
    await demo.isolate('eu-central');
    await demo.client('us-east').merge('cart:8', { items: { tea: 2 }, paid: true });
    await demo.client('eu-central').merge('cart:8', { items: { tea: 3 }, note: 'soon' });
    await demo.heal();
    const page = await openKey(demo.urls['us-east'], 'cart:8');
    await page.getByText('They conflict in the field items.tea.').waitFor();
    await page.locator('section', { hasText: '"tea": 2' }).getByRole('button', { name: 'Keep this' }).click();
    await page.getByLabel('Value').waitFor();
    const kept = async () => {
      const entry = await demo.client('eu-central').get('cart:8');
      return entry?.siblings === undefined && JSON.stringify(entry?.value).includes('"tea":2') && entry?.value;
    };
    expect(await eventually(kept, { what: 'one value' })).toEqual({ items: { tea: 2 }, paid: true, note: 'soon' });
  });

  it('combines concurrent values, and saves what somebody makes of that', async () => {
    await demo.isolate('eu-central');
    await demo.client('us-east').put('basket', { items: ['bread'], total: 2 });
    await demo.client('eu-central').put('basket', { items: ['cheese'], total: 5 });
    await demo.heal();
    const page = await openKey(demo.urls['us-east'], 'basket');
    await button(page, 'Combine them').click();
    await page.getByText('Check the field total').waitFor();
    const proposal = await page.getByLabel('Value').inputValue();
    await page.getByLabel('Value').fill(proposal.replace(/"total": \d/, '"total": 7'));
    await button(page, 'Save').click();
    await button(page, 'Cancel').waitFor({ state: 'detached' });
    const entry = await demo.client('us-east').get<{ items: string[]; total: number }>('basket');
    expect([entry?.conflict, entry?.value.items.toSorted(), entry?.value.total]).toEqual([
      false,
      ['bread', 'cheese'],
      7,
    ]);
  });

  it('shows keys as a tree, in which a large directory hides nothing, and gives each key a URL', async () => {
    const client = demo.client('us-east');
    const keys = [...Array.from({ length: 250 }, (_none, at) => `tree/a:${at}`), 'tree/b:1', 'tree/b:2 &#?', 'tree/c'];
    await client.batch(keys.map((key) => ({ op: 'put', key, value: key })));
    const page = await open(demo.urls['us-east']);
    await button(page, 'Keys').click();
    await button(page, 'tree/').click();
    await link(page, 'tree/c').waitFor();
    expect(await button(page, 'tree/a:').innerText()).toMatch(/^a:\s+200\+$/);
    await button(page, 'tree/b:').click();
    await link(page, 'tree/b:2 &#?').click();
    await page.reload();
    expect(await page.getByLabel('Value').inputValue()).toBe('"tree/b:2 &#?"');
    await link(page, 'tree/b:1').click();
    await expect.poll(() => page.getByLabel('Value').inputValue()).toBe('"tree/b:1"');
    await page.goBack();
    await expect.poll(() => page.getByLabel('Value').inputValue()).toBe('"tree/b:2 &#?"');
    await client.deletePrefix('tree/');
  });

  it('shows and changes the TTL of a key, and keeps it when the value is edited', async () => {
    await demo.client('us-east').putNamespace('sessions', { defaultTtl: 86_400 });
    const client = demo.client('us-east', { namespace: 'sessions' });
    await client.put('anna', 1);
    const page = await openKey(demo.urls['us-east'], 'anna', 'sessions');
    await page.getByText(/Expires in (1 d|23 h)/).waitFor();
    await button(page, 'Change the TTL').click();
    await page.getByLabel('Expire in').fill('3');
    await button(page, 'Set').click();
    await page.getByText(/Expires in [23] h/).waitFor();
    await button(page, 'Change the TTL').click();
    await button(page, 'Never expire').click();
    await page.getByText('Never expires.').waitFor();
    await page.getByLabel('Value').fill('2');
    await button(page, 'Save').click();
    await button(page, 'Cancel').waitFor({ state: 'detached' });
    expect(await client.get('anna')).toMatchObject({ value: 2, expiresAt: null });
  });

  it('edits a hash as JSON, and Redis still finds a hash', async () => {
    const redis = demo.redis('us-east');
    await redis.send('HSET user:1 name Ada town London');
    const page = await open(demo.urls['us-east']);
    await button(page, 'Keys').click();
    await link(page, 'user:1').click();
    await page.getByText('Redis hash').waitFor();
    await page.getByLabel('Value').fill('{"name":1}');
    await page.getByText('A hash must be an object of strings. Change "name".').waitFor();
    await page.getByLabel('Value').fill('{"name":"Grace"}');
    await button(page, 'Save').click();
    await button(page, 'Cancel').waitFor({ state: 'detached' });
    expect(await redis.send('HGETALL user:1')).toEqual(['name', 'Grace']);
    redis.socket.destroy();
  });

  it('shows keys and values as text, keeps all digits of numbers, and deletes a key', async () => {
    const client = demo.client('us-east');
    const key = '<img src=x onerror=alert(1)>';
    await client.putText(key, '{"html":"</script><script>alert(2)</script>","id":12345678901234567890}');
    const page = await open(demo.urls['us-east'], { viewport: PHONE, colorScheme: 'dark' });
    await button(page, 'Keys').click();
    await link(page, key).click();
    const text = await page.getByLabel('Value').inputValue();
    expect(text).toContain('"</script><script>alert(2)</script>"');
    await page.getByLabel('Value').fill(text.replace('"id"', '"number"'));
    await button(page, 'Save').click();
    await button(page, 'Cancel').waitFor({ state: 'detached' });
    expect(new TextDecoder().decode((await client.getRaw(key))?.bytes)).toContain('"number":12345678901234567890');
    await button(page, 'Delete this key').click();
    await button(page, 'Delete').click();
    await expect.poll(() => client.get(key)).toBeUndefined();
    await link(page, key).waitFor({ state: 'detached' });
  });

  it('keeps what somebody types when the key is deleted meanwhile', async () => {
    const client = demo.client('us-east');
    await client.put('note', 'old');
    const page = await open(demo.urls['us-east']);
    await button(page, 'Keys').click();
    await link(page, 'note').click();
    await page.getByLabel('Value').fill('"typed"');
    await client.delete('note');
    await page.getByText('This key has no value.').waitFor();
    expect(await page.getByLabel('Value').inputValue()).toBe('"typed"');
    await button(page, 'Save').click();
    await button(page, 'Cancel').waitFor({ state: 'detached' });
    expect((await client.get('note'))?.value).toBe('typed');
  });

  it('follows changes from another region over one stream, and polls if the watch is rejected', async () => {
    const far = demo.client('eu-central');
    const page = await open(demo.urls['us-east']);
    const streams = new Set<Request>();
    page.on('request', (request) => request.url().includes('/watch?') && streams.add(request));
    page.on('requestfailed', (request) => streams.delete(request));
    await button(page, 'Keys').click();
    await page.getByText('Live', { exact: true }).waitFor();
    await page.getByLabel('Prefix', { exact: true }).fill('live:');
    await expect.poll(() => [...streams].map((stream) => stream.url())).toEqual([expect.stringContaining('live')]);
    await page.getByText('Live', { exact: true }).waitFor();
    await far.put('live:1', 1);
    await page.locator('.changed', { hasText: 'live:1' }).click();
    await page.getByLabel('Value').waitFor();
    await far.put('live:1', 2);
    await expect.poll(() => page.getByLabel('Value').inputValue()).toBe('2');
    await page.getByLabel('Value').fill('"typed"');
    await far.put('live:1', 3);
    await page.getByText('This key has changed since you started editing.').waitFor();
    expect([await page.getByLabel('Value').inputValue(), streams.size]).toEqual(['"typed"', 1]);
    await button(page, 'Cancel').click();
    await button(page, 'Requests').click();
    await expect.poll(() => streams.size).toBe(0);

    await page.route('**/watch?*', (route) => route.fulfill({ status: 404 }));
    await button(page, 'Keys').click();
    await page.getByText('Not live').waitFor();
    await far.put('live:2', 1);
    await link(page, 'live:2').waitFor();
  });

  it('says how many keys begin with a text, and then deletes them', async () => {
    const client = demo.client('us-east');
    for (const key of ['old:1', 'old:2', 'older']) await client.put(key, 1);
    const page = await open(demo.urls['us-east']);
    await button(page, 'Keys').click();
    await page.getByLabel('Prefix', { exact: true }).fill('old:');
    await button(page, 'Delete all keys with this prefix').click();
    await page.getByText('Delete 2 keys with the prefix old: in all regions? This has no undo').waitFor();
    expect(await client.get('old:1')).toBeDefined();
    await button(page, 'Delete').click();
    await page.getByText('No matching keys.').waitFor();
    expect((await client.listPage({ prefix: 'old' })).items.map(({ key }) => key)).toEqual(['older']);
  });

  it('shows slow requests with the nodes that they waited for', async () => {
    await demo.client('us-east').put('far', 1, { consistency: 'quorum' });
    const page = await open(demo.urls['us-east']);
    await button(page, 'Requests').click();
    await page
      .getByRole('row', { name: /put in default.*quorum.*(eu-central|ap-northeast)-1, / })
      .first()
      .waitFor();
  });

  it('shows the beginning of a value of 8 MiB', async () => {
    await demo.client('us-east').put('large', 'x'.repeat(VALUE_BYTES));
    const page = await open(demo.urls['us-east']);
    await button(page, 'Keys').click();
    await link(page, 'large').click();
    await page.getByText('The value is truncated for display.').waitFor();
  });

  it('says where a namespace of another region is placed', async () => {
    await demo.client('us-east').putNamespace('tenant-acme', { placement: { 'eu-central': 1 } });
    await demo.client('us-east').putNamespace('tenant-eu', { residency: ['eu-central'] });
    const page = await open(demo.urls['us-east']);
    await page.getByRole('row', { name: /^tenant-eu .* residency: eu-central elsewhere/ }).waitFor();
    const row = page.getByRole('row', { name: /^tenant-acme/ });
    await row.waitFor();
    expect(await row.getByRole('cell').allInnerTexts()).toEqual(expect.arrayContaining(['eu-central', 'elsewhere']));
  });

  it('draws the ring of each region for the chosen namespace', async () => {
    await demo.client('us-east').putNamespace('european', { placement: { 'eu-central': 1 } });
    const page = await open(demo.urls['us-east']);
    await page.getByText('us-east-1 holds all keys').waitFor();
    expect(await page.getByText('Each arc shows').isVisible()).toBe(false);
    await page.getByLabel('Show the rings of').selectOption('european');
    await page.getByRole('figure', { name: 'Ring of us-east' }).getByText('0 replicas').waitFor();
    await page.getByText('eu-central-1 holds all keys').waitFor();
  });

  it('shows what moves among 33 stores, on a phone', async () => {
    const stores = Array.from({ length: 33 }, (_none, at) => {
      const held = at === 0 ? [] : Array.from({ length: 32 }, (_nothing, step) => 32 * step + at - 1);
      return {
        name: `us-${at}`,
        owned: held,
        held,
        arriving: at === 1 ? [0, 32] : [],
        leaving: at === 0 ? [0, 32] : [],
      };
    });
    const page = await open(demo.urls['us-east'], { viewport: PHONE });
    await page.route('**/admin/rings?*', (route) =>
      route.fulfill({ json: { partitions: 1_024, regions: [{ name: 'us', stores }] } }),
    );
    await button(page, 'us-0 0.2% → 0%').waitFor();
    expect(await page.getByText('Each arc shows').isVisible()).toBe(true);
    const arcs = page.locator('.arcs', { hasText: /^us-1$/ });
    expect((await arcs.getAttribute('d'))?.match(/M/g)).toHaveLength(1);
    await button(page, 'us-1 2.9% → 3.1%').click();
    await page.getByRole('img', { name: '32 partitions, 2 moving' }).waitFor();
    expect((await arcs.getAttribute('d'))?.match(/M/g)).toHaveLength(32);
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(PHONE.width);
  });

  it('counts the keys that a layout change has copied', async () => {
    const health = await demo.client('us-east').health();
    const sizes = { copied: { keys: 500, bytes: 9 }, planned: { keys: 2_000, bytes: 36 } };
    const json = { ...health, layout: { ...health.layout, phase: 'copying', step: 2, ...sizes } };
    const page = await open(demo.urls['us-east']);
    await page.route(/\/health\/?$/, (route) => route.fulfill({ json }));
    await page.getByText('500 of about 2,000 keys copied.').waitFor();
  });

  it('shows no number but 0 in a chart without errors', async () => {
    const history = await demo.client('us-east').history();
    const period = { endMs: history.nowMs, lengthMs: 10_000, operations: 40, failed: 0, refused: 0, lagMs: {} };
    const page = await open(demo.urls['us-east']);
    await page.route('**/admin/history', (route) =>
      route.fulfill({ json: { ...history, periods: [{ ...period, meanMs: 1, p99Ms: 1 }] } }),
    );
    await page.reload();
    await page.getByRole('img', { name: 'Requests per second, from 0 to 5' }).waitFor();
    const text = await page.getByRole('figure', { name: 'Errors per second' }).innerText();
    expect(text.replace('5 min ago', '')).not.toMatch(/[1-9]/);
  });

  it('fits on a phone with 100 nodes', async () => {
    const regions = await demo.client('us-east').regions();
    const page = await open(demo.urls['us-east'], { viewport: PHONE });
    await page.route('**/admin/regions', (route) => route.fulfill({ json: { regions: regions.map(withManyNodes) } }));
    await button(page, 'Show all 102 nodes').click();
    for (const view of ['Overview', 'Keys', 'Requests', 'Backups']) {
      await button(page, view).click();
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(PHONE.width);
    }
  });
});

function withManyNodes(region: RegionStatus): RegionStatus {
  const [node] = region.nodes;
  if (!node) return region;
  return { ...region, nodes: Array.from({ length: 34 }, (_, at) => ({ ...node, name: `${region.name}-${at + 1}` })) };
}

describe('the console of a closed cluster', () => {
  const [admin, reader] = ['the-token-of-the-administrator', 'the-token-of-the-reader'];
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await newCluster({ us: ['us-1'] });
    const tokens = Object.entries({ admin, reader }).map(([name, token]) => ({
      name,
      sha256: createHash('sha256').update(token).digest('hex'),
      roles: [name],
    }));
    const file = JSON.parse(await readFile(cluster.file, 'utf8')) as object;
    await writeFile(cluster.file, JSON.stringify({ ...file, access: { tokens } }));
    await cluster.start('us-1');
    await cluster.client('us-1', { token: admin }).put('greeting', 'hello');
  });
  afterAll(() => cluster?.remove());

  it('asks for a token, keeps it nowhere, and offers only what it allows', async () => {
    const page = await open(cluster.url('us-1'));
    const login = async (token: string): Promise<void> => {
      await page.getByLabel('API token or JWT').fill(token);
      await page.keyboard.press('Enter');
    };
    await login('wrong');
    await page.getByText('The node rejected this token.').waitFor();
    await login(reader);
    await link(page, 'greeting').click();
    await page.getByText('"hello"').waitFor();
    const names = await page.getByRole('button').allInnerTexts();
    expect(names.map((name) => name.trim())).toEqual(['Keys', 'Download']);
    expect(page.url()).toBe(`${cluster.url('us-1')}/console/#Keys?namespace=default&key=greeting`);
    expect(await page.context().storageState({ indexedDB: true })).toEqual({ cookies: [], origins: [] });
    await page.reload();
    await login(admin);
    await button(page, 'Backups').waitFor();
    expect(await page.getByLabel('Value').inputValue()).toBe('"hello"');
  });
});
