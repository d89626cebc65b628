// @module-tag release/clients

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type GatewayRules, Network } from '../../apps/runtimes/network.ts';
import { type Runtime, startRuntime } from '../../apps/runtimes/runtimes.ts';
import type { Setup } from '../../apps/runtimes/scenarios.ts';
import { type Cluster, newCluster } from '../../support/cluster.ts';

/** The lists of a gateway that does not expose `Meridian-Ticket`. */
const FIXED_CORS_LISTS = {
  'access-control-allow-headers':
    'Authorization, Content-Type, Idempotency-Key, If-Match, If-None-Match, Meridian-Context, Meridian-Guess, ' +
    'Meridian-Overlap, Meridian-Receipt, Meridian-Session, Meridian-Timeout, Meridian-Turn',
  'access-control-expose-headers':
    'ETag, Location, Meridian-Context, Meridian-Guess, Meridian-Receipt, Meridian-Region, Meridian-Forwarded, ' +
    'Meridian-Session, Meridian-Session-Added, Meridian-Warning, Retry-After, X-Request-Id',
};
const ALL_WRITES = ['create', 'increment', 'update', 'put', 'delete'] as const;
const THEIR_RESULTS = [true, 11, 12, false, true];
const UNKNOWN = { wasSent: true };

let cluster: Cluster;

beforeAll(async () => {
  cluster = await newCluster({ 'us-east': ['us-1'], 'eu-central': ['eu-1'], 'ap-northeast': ['ap-1'] });
  await cluster.startAll({ args: ['--cors-origins', '*'] });
  await cluster.client('us-1').putNamespace('exact', { mode: 'strong' });
});
afterAll(() => cluster?.remove());

// Bun 1.3 resends all methods, and 1.4 has other error codes than 1.5.
describe.each(['node', 'deno@2.9.6', 'bun@1.3.11', 'bun@1.4.0', 'bun@1.5.0', 'chromium'])(
  'the client in %s',
  (name) => {
    /** A page can neither prevent a resend, nor learn whether a request was sent. */
    const isBrowser = name === 'chromium';
    let runtime: Runtime | undefined;
    afterAll(() => runtime?.[Symbol.asyncDispose]());

    async function run(
      { namespace = 'default', nodes = 3, ...setup }: Partial<Setup> & GatewayRules & { readonly nodes?: number },
      scenario: Parameters<Runtime['run']>[0] = 'faultyWrites',
    ) {
      runtime ??= await startRuntime(name, cluster.directory);
      const urls = cluster.nodes.slice(0, nodes).map((node) => cluster.url(node));
      using network = await Network.before(urls, setup);
      const { endpoints, control } = network;
      const key = crypto.randomUUID();
      const results = await runtime.run(scenario, { ...setup, endpoints, control, namespace, key });
      const stored = async () => (await cluster.client('us-1').get(key, { namespace }))?.value;
      return {
        results,
        stored,
        lost: network.lostResponses,
        sent: network.forwardedWrites,
        lookups: network.forwardedLookups,
      };
    }

    it('returns the true result of each strong write whose response is lost', async () => {
      const outcome = await run({ namespace: 'exact', nodes: 1, fault: 'lost-response', writes: ALL_WRITES });
      expect(outcome).toMatchObject({ results: THEIR_RESULTS, lost: 5 });
    });

    it.each(['crash', 'down'] as const)('fails over with strong writes, and applies them once: %s', async (fault) => {
      const { results, stored } = await run({ namespace: 'exact', fault, writes: ['increment', 'update'] });
      expect([results, await stored()]).toEqual([[1, 2], 2]);
    });

    it('returns the true result of each eventual write and batch whose response is lost', async () => {
      const outcome = await run({ nodes: 1, fault: 'lost-response', writes: ['delete', 'increment', 'batch'] });
      // A browser has resent the write before the client could ask for its result.
      const requests = isBrowser ? { sent: 6, lookups: 0 } : { sent: 3, lookups: 3 };
      expect(outcome).toMatchObject({ results: [false, 1, 200], lost: 3, ...requests });
      expect(await outcome.stored()).toBe(2);
    });

    it('applies them once if a gateway rejects the requests for their results', async () => {
      const writes = ['delete', 'increment', 'batch'] as const;
      const outcome = await run({ nodes: 1, fault: 'lost-response', writes, rejectsLookups: true });
      expect(outcome).toMatchObject(
        isBrowser ? { results: [false, 1, 200], sent: 6 } : { results: [UNKNOWN, UNKNOWN, UNKNOWN], sent: 3 },
      );
      expect(await outcome.stored()).toBe(2);
    });

    it.each([
      { writes: ['increment', 'delete'], needsPlainMethods: false },
      { writes: ['put', 'delete'], needsPlainMethods: true },
    ] as const)('reports eventual writes as sent if their node crashes: %j', async (setup) => {
      expect(await run({ ...setup, fault: 'crash' })).toMatchObject({ results: [UNKNOWN, UNKNOWN], sent: 2 });
    });

    it.each([
      ['increment', 1],
      ['delete', false],
    ] as const)(
      'fails over from a node that is down, unless it is a browser: an eventual %s',
      async (write, result) => {
        const outcome = await run({ fault: 'down', writes: [write] });
        expect(outcome).toMatchObject(isBrowser ? { results: [UNKNOWN], sent: 0 } : { results: [result], sent: 1 });
      },
    );

    it('counts each call of a burst once', async () => {
      // More than are in flight at once: a browser opens six connections per node, and the client allows 300.
      const calls = isBrowser ? 60 : 600;
      const { results, stored } = await run({ namespace: 'exact', calls }, 'burst');
      expect([results, await stored()]).toEqual([{ distinctSums: calls }, calls]);
    });

    it('sends text, bytes and empty values unchanged', async () => {
      expect((await run({ nodes: 1 }, 'bodies')).results).toEqual(['thé 🍵', 'AP8=', '', true]);
    });

    if (isBrowser) {
      it('applies writes once behind fixed CORS lists without the ticket, but does not fail over', async () => {
        const setup = { namespace: 'exact', headers: FIXED_CORS_LISTS };
        const resent = await run({ ...setup, fault: 'lost-response', writes: ALL_WRITES });
        expect(resent).toMatchObject({ results: THEIR_RESULTS, lost: 5 });
        const { results, stored } = await run({ ...setup, fault: 'crash', writes: ['increment'] });
        expect([results, await stored()]).toEqual([[UNKNOWN], 1]);
      });

      it('fails over if those lists also expose the ticket', async () => {
        const exposed = `${FIXED_CORS_LISTS['access-control-expose-headers']}, Meridian-Ticket`;
        const headers = { ...FIXED_CORS_LISTS, 'access-control-expose-headers': exposed };
        const outcome = await run({ namespace: 'exact', headers, fault: 'crash', writes: ['increment', 'update'] });
        expect(outcome).toMatchObject({ results: [1, 2], lost: 2 });
      });
    }
  },
);
