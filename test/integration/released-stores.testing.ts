import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { goOnChanging, type LaterTokens } from '../released/0.4.0/going-on.ts';
import { goOnFromNotes, type NotedTokens } from '../released/0.5.0/going-on.ts';
import { goOnFromOverruled, type OverruledTokens } from '../released/0.6.0/going-on.ts';
import { goOnFromNullFields, type NullFieldTokens } from '../released/0.7.0/going-on.ts';
import { goOnFromHomes } from '../released/0.8.0/going-on.ts';
import { goOnFromWriteIds } from '../released/0.9.0/going-on.ts';
import { goOnFromRefill } from '../released/0.10.0/going-on.ts';
import { goOnFromMending } from '../released/0.11.0/going-on.ts';
import { goOnFromResidency } from '../released/0.12.0/going-on.ts';
import { adoptDatabases } from '../released/adopt-databases.ts';
import { expectOnlyListedBreaks } from '../released/breaks.ts';
import { type Contents, contentsAt } from '../released/contents.ts';
import { metricChanges, metricsInPlainForm } from '../released/metrics.ts';
import { playRedisSession } from '../released/redis-session.ts';
import { embeddedEngineOf, NEWEST, type Release, releasedText } from '../released/releases.ts';
import { embeddedStores, postgresStores } from '../released/stores.ts';
import { GONE_ON, goOnFrom, type Tokens } from '../released/tokens.ts';
import type { Cluster } from '../support/cluster.ts';
import { PostgresServer } from '../support/postgres/postgres.ts';

/** Starts clusters on the stores that these releases left, and expects all that they had stored. */
export function itOpensStoresOf(releases: readonly Release[]): void {
  let server: PostgresServer;
  beforeAll(async () => {
    server = await PostgresServer.start();
  });
  afterAll(() => server.remove());

  describe.each(releases)('stores that %s wrote', (release) => {
    const embedded = embeddedEngineOf(release);
    const STORES: readonly (readonly [what: string, engine: string, open: () => Promise<Cluster>])[] = [
      ['embedded, stopped', embedded, () => embeddedStores(release, `${embedded}-stopped.tar.gz`)],
      ['embedded, killed', embedded, () => embeddedStores(release, `${embedded}-killed.tar.gz`)],
      ['PostgreSQL', 'postgres', () => postgresStores(release, server)],
    ];

    it.each(STORES)('open with all their data and metrics: %s', async (_what, engine, open) => {
      const cluster = await open();
      try {
        const redisPorts = await cluster.startAllWithRedis();
        const expected = JSON.parse(releasedText(release, `${engine}.json`)) as Contents;
        // A killed region may first need changes from the others.
        for (const node of cluster.nodes)
          await expect
            .poll(() => contentsAt(cluster.url(node), expected), {
              message: `${node} shows other values than ${release} stored: users would lose data`,
            })
            .toEqual(expected);
        const [url = ''] = cluster.nodes.map((node) => cluster.url(node));
        const tokens = JSON.parse(releasedText(release, `${engine}-tokens.json`)) as Tokens;
        expect(await goOnFrom(tokens, url), `tokens of ${release} are taken`).toEqual(GONE_ON);
        // Hashes and sets came in the same release as LevelDB.
        const ports = embedded === 'leveldb' ? [...redisPorts.values()] : [];
        for (const port of ports) await playRedisSession(port, releasedText(release, 'redis-stored.txt'));
        const clients = cluster.nodes.map((node) => cluster.client(node, { timeoutMs: 30_000 }));
        await adoptDatabases(clients[0] as (typeof clients)[number]);
        if (release === '0.4.0') await goOnChanging(clients, tokens as LaterTokens);
        if (release === '0.5.0') await goOnFromNotes(clients, tokens as NotedTokens);
        if (release === '0.6.0') await goOnFromOverruled(clients, tokens as OverruledTokens);
        if (release === '0.7.0') await goOnFromNullFields(clients, tokens as NullFieldTokens);
        if (release === '0.8.0') await goOnFromHomes(clients, tokens as NullFieldTokens);
        if (release === '0.9.0') await goOnFromWriteIds(clients, tokens as NullFieldTokens);
        if (release === '0.10.0') await goOnFromRefill(clients, tokens as NullFieldTokens);
        if (release === '0.11.0') await goOnFromMending(clients, tokens as NullFieldTokens);
        if (release === '0.12.0') await goOnFromResidency(clients, tokens as NullFieldTokens);
        if (ports[0]) await playRedisSession(ports[0], releasedText(release, 'redis-changes.txt'));
        const metrics = await (await fetch(`${url}/metrics`)).text();
        const running = engine === 'postgres' ? engine : 'leveldb';
        const released = releasedText(NEWEST, `${running}-metrics.txt`);
        expectOnlyListedBreaks(`${running} metrics`, metricChanges(released, metricsInPlainForm(metrics)));
      } finally {
        await cluster.remove();
      }
    });
  });
}
