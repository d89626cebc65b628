// @module-tag release/operations

import { randomBytes } from 'node:crypto';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { runCommand } from '@meridian/server/cli/command-line.testing';
import { chromium } from 'playwright-core';
import { describe, expect, it } from 'vitest';
import { commandSteps, commandsWithEndpoint } from '../../apps/proxies/commands.ts';
import { APACHE_OF_MANUAL, CONFIGURATIONS, NGINX_DEFAULTS, OF_MANUAL } from '../../apps/proxies/configurations.ts';
import { AUTHORIZED, clientAt, freshName, ProxiedCluster, STRONG, TOKEN } from '../../apps/proxies/proxied-cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { ask } from '../../support/http.ts';
import { type MeridianOptions, MeridianProcess, runMeridian } from '../../support/meridian-process.ts';
import { requireSystemPackage } from '../../support/system-packages.ts';
import { Watching } from '../../support/watching.ts';

/** Longer than nginx waits for a response by default. */
const SILENCE_MS = 65_000;

const nodes = new ProxiedCluster();

/** Together they are more than nginx takes in one body by default. */
function rows(): string {
  const row = (at: number) => JSON.stringify({ key: `row/${at}`, value: randomBytes(20_000).toString('hex') });
  return Array.from({ length: 40 }, (_none, at) => row(at)).join('\n');
}

/** In this process, which is much faster, unless the command needs its own program or version. */
async function run(line: string, options: MeridianOptions): Promise<{ code: number | null; printed: string }> {
  if (/^(?:backup drill|doctor)/.test(line)) {
    const { code, stdout, stderr } = await runMeridian(line.split(' '), options);
    return { code, printed: [...stdout, ...stderr].join('\n') };
  }
  const { code, out, err } = await runCommand(line.split(' '), options);
  return { code, printed: out + err };
}

describe.each(CONFIGURATIONS)('behind $name', (configuration) => {
  it('every command works', async () => {
    await using proxy = await nodes.behind(configuration);
    const name = freshName();
    const directory = join(nodes.cluster.directory, name);
    await mkdir(directory);
    await writeFile(join(directory, 'rows.json'), rows());
    await writeFile(join(directory, 'operations.json'), '[{"op":"put","key":"booked","value":1}]');
    const options = { folder: directory, env: { MERIDIAN_ENDPOINT: proxy.url, MERIDIAN_TOKEN: TOKEN } };

    // The previous test has cut a link, which the nodes may report as unsteady for a while.
    const isHealthy = async () => (await run('status --check', options)).code === 0;
    await eventually(isHealthy, { what: 'a healthy cluster', withinMs: 180_000 });

    const watch = new MeridianProcess(['watch', `${name}/`], options);
    await nodes.direct.put(`${name}/first`, 1);
    await watch.waitFor('the first key', () => watch.tail().includes('/first'));
    await nodes.direct.put(`${name}/second`, 2);
    await watch.waitFor('the second key', () => watch.tail().includes('/second'));
    await watch.stop();

    const steps = commandSteps(name, `file://${join(directory, 'backups')}`);
    for (const [line, code, output] of steps) {
      expect.soft(await run(line, options), line).toEqual({ code, printed: expect.stringMatching(output) });
    }
    const lines = ['watch', ...steps.map(([line]) => line)];
    expect(commandsWithEndpoint().filter((command) => !lines.some((line) => line.startsWith(command)))).toEqual([]);
  });

  it('the console shows the cluster, and changes a key', async () => {
    requireSystemPackage('chromium');
    await using proxy = await nodes.behind(configuration);
    // Chromium has no sandbox for root.
    await using browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args: ['--no-sandbox'] });
    const key = `${freshName()}//../7`;
    await nodes.direct.put(key, 1, { namespace: STRONG });
    const page = await browser.newPage();
    page.setDefaultTimeout(120_000);
    await page.goto(proxy.url);
    await page.getByLabel('API token or JWT').fill(TOKEN);
    await page.keyboard.press('Enter');
    await page.getByRole('row', { name: /eu-1/ }).first().waitFor();
    await page.goto(`${proxy.url}/console/#Keys?${new URLSearchParams({ namespace: STRONG, key }).toString()}`);
    await page.getByLabel('Value').fill('2');
    await page.getByRole('button', { name: 'Save', exact: true }).click();
    await page.getByRole('button', { name: 'Cancel', exact: true }).waitFor({ state: 'detached' });
    expect((await nodes.direct.get(key, { namespace: STRONG }))?.value).toBe(2);
  });
});

describe.concurrent('a wait of more than a minute', () => {
  /** Reads all the time, and fails if one read does. */
  async function readThroughout(url: string): Promise<void> {
    for (const endMs = performance.now() + SILENCE_MS; performance.now() < endMs; await sleep(500))
      await clientAt(url).get('price');
  }

  it.each([...OF_MANUAL, APACHE_OF_MANUAL])('for a key harms nobody behind $name', async (configuration) => {
    await using proxy = await nodes.behind(configuration);
    const key = freshName();
    const wait = () => ask(`${proxy.url}/kv/${key}?wait=10m`, { headers: AUTHORIZED, timeoutMs: 600_000 });
    const waits = Promise.all(nodes.addresses.map(wait));
    await readThroughout(proxy.url);
    await nodes.direct.put(key, 1);
    expect((await waits).map(({ status }) => status)).toEqual([200, 200, 200]);
  });

  it('for a lock or an event harms nobody behind nginx with its defaults', async () => {
    await using proxy = await nodes.behind(NGINX_DEFAULTS);
    const [client, key, failures] = [clientAt(proxy.url, { namespace: STRONG }), freshName(), [] as Error[]];
    using watching = new Watching(client.watch(`${key}/`, { onError: (error) => failures.push(error) }));
    const waiters = await client.lock(key, { ttlSeconds: 60 }, async () => {
      const waiting = nodes.addresses.map(() => client.lock(key, () => client.increment(`${key}/turns`)));
      await readThroughout(proxy.url);
      return waiting;
    });
    expect(new Set(await Promise.all(waiters))).toEqual(new Set([1, 2, 3]));
    await eventually(async () => watching.state.get(`${key}/turns`) === 3, { what: 'the last event' });
    expect(failures).toEqual([]);
  });
});
