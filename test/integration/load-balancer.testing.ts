import { beforeAll, describe, expect, it, vi } from 'vitest';
import * as calls from '../apps/proxies/client-calls.ts';
import type { Configuration } from '../apps/proxies/configurations.ts';
import { clientAt, freshName, type ProxiedCluster, STRONG } from '../apps/proxies/proxied-cluster.ts';
import { startProxy } from '../apps/proxies/proxy.ts';
import { ResponseCutter } from '../apps/proxies/response-cutter.ts';
import { SINGLE_WRITES, Trial } from '../apps/proxies/single-writes.ts';

/** 1,024 bytes, which take three times as many in a URL. */
export const longKey = (beginning: string) =>
  beginning + '€'.repeat(341).slice(beginning.length) + '"'.repeat(1 + 2 * beginning.length);
const ODD_KEYS = [
  'a/b',
  'a//b',
  '/a',
  'a/',
  '../a',
  './a',
  'a/../b',
  'a\\b',
  '-',
  'batch',
  'a b+c',
  'a?b#c;d&e=f',
  '%2F',
  '%',
  'ü/€',
];

export const clientsAt = (url: string) => (namespace: string) => clientAt(url, { namespace });

export async function breachesOf(trials: readonly Trial[], { direct }: ProxiedCluster): Promise<readonly string[]> {
  const breaches: (string | undefined)[] = [];
  for (const trial of trials) breaches.push(await trial.breach(direct));
  return breaches.filter((breach) => breach !== undefined);
}

/** Runs every call of the client through each of these proxies, also with lost responses. */
export function itRunsClientBehind(configurations: readonly Configuration[], nodes: ProxiedCluster): void {
  // A lock warns if its proxy has gone while it still settles a doubt.
  beforeAll(() => void vi.spyOn(console, 'warn').mockReturnValue());

  describe.each(configurations)('behind $name', (configuration) => {
    it('every call of the client works', async () => {
      await using proxy = await nodes.behind(configuration);
      const called = new Set<string>();
      const client = calls.noting(clientAt(proxy.url), called);
      await calls.callsOnKeys(client);
      await calls.callsOnStrongKeys(client);
      await calls.callsOnNamespaces(client);
      await calls.callsOnAccess(client);
      await calls.callsOfOperators(client, nodes.cluster.directory);
      await calls.callsOnLifetime(client);
      expect(calls.callsOfClient().filter((name) => !called.has(name))).toEqual([]);
    });

    it('odd and long keys arrive unchanged', async () => {
      await using proxy = await nodes.behind(configuration);
      const namespace = freshName();
      await nodes.direct.putNamespace(namespace, { mode: 'strong' });
      const client = clientAt(proxy.url, { namespace });
      for (const key of [...ODD_KEYS, longKey(''), longKey('//')]) {
        await client.create(key, 0);
        await client.put(key, 1);
        await client.increment(key);
        expect([key, (await client.get(key))?.value]).toEqual([key, 2]);
        expect((await nodes.direct.listPage({}, undefined, { namespace })).items).toMatchObject([{ key }]);
        expect((await client.delete(key)).existed).toBe(true);
      }
    });

    it('the longest session that the client sends passes, beside a long key', async () => {
      await using proxy = await nodes.behind(configuration);
      const [{ direct }, key] = [nodes, longKey(`${freshName()}//`)];
      let session = '';
      while (session.length < 8_192) {
        await direct.increment(key, 1, { consistency: 'session' });
        session += `${direct.session},`;
      }
      const client = clientAt(proxy.url, { session, consistency: 'session' });
      expect((await client.get(key))?.value).toBe(session.split(',').length - 1);
    });

    it('a call is applied once and gets an accurate response, whichever of its responses is lost', async () => {
      using cutter = await ResponseCutter.before(nodes.addresses);
      const trials: Trial[] = [];
      for (const write of SINGLE_WRITES)
        for (let passed = 0; passed === 0 || cutter.hasCut; passed++) {
          // A proxy remembers a failure, and would soon have no node left.
          await using proxy = await startProxy(configuration, cutter.addresses);
          const trial = new Trial(write);
          await trial.prepare(clientsAt(nodes.cluster.url('us-1')));
          const client = clientAt(proxy.url, { namespace: write.namespace });
          // Any response gives the client its ticket.
          await client.get('none');
          cutter.cutAfter(passed);
          await trial.run(() => client);
          // A transaction's first POST is a read, which a client with one endpoint does not retry.
          const isRead = write.name === 'transaction' && passed === 0;
          if (write.namespace === STRONG && !isRead) expect.soft(trial.error, write.name).toBeUndefined();
          expect(cutter.hasCut || (passed > 0 && trial.error === undefined), write.name).toBe(true);
          trials.push(trial);
        }
      expect(await breachesOf(trials, nodes)).toEqual([]);
    });
  });
}
