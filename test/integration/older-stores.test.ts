// @module-tag ci

// Only opens one store of each release and engine. long-runs/released-stores.test.ts runs whole clusters on them.

import { dirname } from 'node:path';
import { type NamespaceId, recordKey, type StoreName } from '@meridian/core/base/ids';
import { decodeRecord } from '@meridian/core/record/codec/record-codec';
import { latestWriteTimeMs } from '@meridian/core/record/entries/record';
import { openPostgresDatabase } from '@meridian/server/adapters/postgres/postgres-database';
import { SharedStore } from '@meridian/server/adapters/shared-store/shared-store';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import type { StoredRow } from '@meridian/server/ports/store';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { ALL, FIRST, LAST } from '../conformance/store/moves.ts';
import type { Contents } from '../released/contents.ts';
import { embeddedEngineOf, OLDER_RELEASES, releasedText } from '../released/releases.ts';
import { embeddedStores, restoreDatabase } from '../released/stores.ts';
import { rowsIn } from '../support/expect-updates.ts';
import { PostgresServer } from '../support/postgres/postgres.ts';
import { systemRandom } from '../support/system-random.ts';

const inDefault = (key: string) => recordKey('default.1' as NamespaceId, key);

/** Every key that the release showed in the namespace `default` must have a record that today's version can decode. */
function expectKeys(rows: readonly StoredRow[], contents: string): void {
  const { count, default: shown } = JSON.parse(contents) as Contents;
  const named = Object.entries(shown as Record<string, object>).filter(([, found]) => !('status' in found));
  const readable = rows
    .filter(({ key, record }) => key.startsWith(inDefault('')) && latestWriteTimeMs(decodeRecord(record)) !== undefined)
    .map(({ key }) => key);
  expect(readable).toEqual(expect.arrayContaining(named.map(([key]) => inDefault(key))));
  expect(readable.filter((key) => key.startsWith(inDefault('many:'))).length).toBeGreaterThanOrEqual(count);
}

it.each(OLDER_RELEASES)('an embedded store of a killed node of %s opens with its keys', async (release) => {
  const engine = embeddedEngineOf(release);
  const cluster = await embeddedStores(release, `${engine}-killed.tar.gz`);
  onTestFinished(() => cluster.remove());
  const [node = ''] = cluster.nodes;
  expectKeys(await rowsIn(dirname(cluster.storeDirectory(node)), node), releasedText(release, `${engine}.json`));
});

describe('on PostgreSQL', () => {
  let server: PostgresServer;
  beforeAll(async () => {
    server = await PostgresServer.start();
  });
  afterAll(() => server?.remove());

  it.each(OLDER_RELEASES)('a store of %s opens with its keys', async (release) => {
    const settings = server.settings(await restoreDatabase(release, 'us', server));
    const parts = { storeName: 'us-east-1' as StoreName, random: systemRandom, clock: systemClock };
    const store = new SharedStore({ database: await openPostgresDatabase({ settings, ...parts }), ...parts });
    onTestFinished(() => store.close());
    expectKeys((await store.scan(FIRST, LAST, ALL)).rows, releasedText(release, 'postgres.json'));
  });
});
