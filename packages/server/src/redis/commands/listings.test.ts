import { MeridianError } from '@meridian/core/base/errors';
import { KEY_BYTES_MAX } from '@meridian/core/base/request-limits';
import { expect, it } from 'vitest';
import { optionsOf } from '../../node/cluster.testing.ts';
import { openResp } from '../resp.testing.ts';
import { expectReplies, expectTranscript } from '../transcript.testing.ts';

it('lists the keys of a pattern and of a type', () =>
  expectTranscript(`
    MSET a1 v a2 v b1 v
    HSET a3 f v
    DBSIZE => 4
    KEYS ?1 => ["a1" "b1"]
    SCAN 0 MATCH a[23] => ["0" ["a2" "a3"]]
    SCAN 0 TYPE HASH => ["0" ["a3"]]
    SCAN 0 TYPE tree => -ERR unknown type name 'tree'
    SCAN 0 COUNT 0 => -ERR syntax error
    SCAN 0 MATCH => -ERR syntax error
    SCAN first => -ERR invalid cursor
  `));

it('rejects too many keys, and too long a pattern', () =>
  expectTranscript(
    `
      MSET a1 v a2 v b1 v
      KEYS a* => ["a1" "a2"]
      KEYS * => -VALUE_TOO_LARGE...
      KEYS ${'?'.repeat(2 * KEY_BYTES_MAX)} => []
      KEYS ${'?'.repeat(2 * KEY_BYTES_MAX + 1)} => -VALUE_TOO_LARGE...
    `,
    { limits: { listedKeysMax: 2 } },
  ));

it('goes on behind the last key of a SCAN', async () => {
  const client = (await openResp()).connect();
  await client.send('MSET a v b v ba v');
  const [cursor, keys] = (await client.send('SCAN 0 COUNT 2')) as [string, string[]];
  expect(keys).toEqual(['a', 'b']);
  expect(await client.send(`SCAN ${cursor} COUNT 2`)).toEqual(['0', ['ba']]);
});

it('flushes the selected database, or all of the user, and never another namespace', async () => {
  const { connect, service } = await openResp();
  await service.namespaces.put('default-16', {}, optionsOf());
  const neighbour = connect();
  await neighbour.pipeline('AUTH default-16 any', 'SET k kept');
  await expectReplies(
    connect(),
    `
      SET k v
      SELECT 15
      SET k v
      FLUSHDB NOW => -ERR syntax error
      FLUSHALL SYNC SYNC => -ERR syntax error
      FLUSHDB ASYNC => +OK
      SETNX k v => 1
      SELECT 0
      DBSIZE => 1
      FLUSHALL => +OK
      DBSIZE => 0
      SELECT 15
      DBSIZE => 0
    `,
  );
  expect(await neighbour.send('GET k')).toBe('kept');
});

it('counts and flushes all pages, and says if a flush has failed half-way', async () => {
  const {
    connect,
    service: { listing },
  } = await openResp();
  const [list, deletePage] = [listing.list.bind(listing), listing.deletePage.bind(listing)];
  listing.list = (name, range, options) => list(name, { ...range, limit: 2 }, options);
  listing.deletePage = (name, range, options) => deletePage(name, { ...range, limit: 2 }, options);
  const client = connect();
  expect(await client.pipeline('MSET a v b v c v', 'DBSIZE', 'FLUSHDB', 'DBSIZE')).toEqual(['+OK', 3, '+OK', 0]);

  const failure = new MeridianError('STORE_UNAVAILABLE', 'The disk fails.');
  listing.deletePage = async (...sent) => ({ ...(await deletePage(...sent)), failure });
  expect(await client.send('FLUSHDB')).toMatch(/^-OUTCOME_UNKNOWN .* some of its keys/);
});
