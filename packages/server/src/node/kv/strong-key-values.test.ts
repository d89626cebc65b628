import { MeridianError } from '@meridian/core/base/errors';
import type { NodeName } from '@meridian/core/base/ids';
import { encodeMessage } from '@meridian/core/protocol/wire';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, THREE_REGIONS } from '../cluster.testing.ts';
import type { KeyWriteResult } from '../service/key-values.ts';
import { manualClock, storedKey, stub } from '../store/context.testing.ts';
import { isAccept, isChosenNotice, isReadResult } from '../strong/registers/register-messages.testing.ts';
import {
  acceptedAtUsOnly,
  EXACT,
  inTurn,
  matching,
  onStrongCluster,
  strongOptions,
} from '../strong/registers/strong-cluster.testing.ts';
import { StrongKeyValues } from './strong-key-values.ts';

describe('a key in a strong namespace', () => {
  it('can be created, replaced and deleted from any region, and the next request sees it', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients) => {
      for (let turn = 0; turn < 6; turn++) {
        expect((await clients.create(inTurn(turn), 'key', `created ${turn}`)).existed).toBe(false);
        expect(await codeOf(clients.create(inTurn(turn + 1), 'key', 'again'))).toBe('KEY_EXISTS');
        expect(await clients.get(inTurn(turn + 2), 'key')).toBe(`created ${turn}`);
        expect((await clients.put(inTurn(turn + 1), 'key', `replaced ${turn}`)).existed).toBe(true);
        expect(await clients.get(inTurn(turn), 'key')).toBe(`replaced ${turn}`);
        expect((await clients.delete(inTurn(turn + 2), 'key')).existed).toBe(true);
        expect(await clients.get(inTurn(turn), 'key')).toBeUndefined();
        expect((await clients.delete(inTurn(turn + 1), 'key')).existed).toBe(false);
      }
    }));

  it('has a version that rises with each change, also over a delete', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      const { head } = await clients.put('us-1', 'key', 'one');
      const { version = 0, etag } = head;
      expect(etag).toMatch(new RegExp(`^v${version}\\.`));
      for (const node of ['us-1', 'eu-1']) expect((await clients.read(node, 'key')).head).toMatchObject({ version });
      await cluster.settle();
      for (const level of ['strong', 'eventual'] as const) {
        const options = { ...strongOptions({ level }), isDefaultLevel: false };
        const { items } = await cluster.node('ap-1').service.listing.list(EXACT, { prefix: '', limit: 9 }, options);
        expect(items).toMatchObject([{ key: 'key', version }]);
      }
      expect((await clients.delete('eu-1', 'key')).head.version).toBe(version + 1);
      expect((await clients.create('ap-1', 'key', 'two')).head.version).toBe(version + 2);
    }));

  it('takes one round for the first write of a region after another, and for the next', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      const rounds: number[] = [];
      for (let turn = 0; turn < 9; turn++) {
        for (const value of ['first', 'again']) {
          const { head } = await clients.put(inTurn(turn), 'key', value);
          rounds.push(head.receipt.rounds);
          await cluster.time.sleep(500);
        }
      }
      expect(rounds).toEqual(Array(18).fill(1));
    }));

  it('takes no round at its only replica, and one from another region', () =>
    onStrongCluster(THREE_REGIONS, { placement: { us: 1 } }, async (clients) => {
      expect((await clients.put('us-1', 'key', 'one')).head.receipt.rounds).toBe(0);
      expect((await clients.read('us-1', 'key')).head.receipt.rounds).toBe(0);
      expect((await clients.read('ap-1', 'key')).head.receipt.rounds).toBe(1);
    }));

  it('lists rejected rounds in the receipt, with the start and duration of each', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      // It goes by a ballot that another has gone past since.
      cluster.passes = (_from, to, message) => !(to === 'us-1' && isChosenNotice(message));
      await clients.put('ap-1', 'key', 'two');
      const { tookMs, rounds, hops } = (await clients.put('us-1', 'key', 'three')).head.receipt;
      expect(rounds).toBe(3);
      for (const { ms } of hops) expect(ms).toBeGreaterThan(50);
      expect(hops[0]?.atMs).toBeLessThan(1);
      expect(Math.max(...hops.map(({ atMs, ms }) => atMs + ms))).toBeCloseTo(tookMs, -1);
    }));

  it('takes two rounds to write only if another region has written a moment ago', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients) => {
      const rounds = async (write: Promise<KeyWriteResult>): Promise<number> => (await write).head.receipt.rounds;
      expect(await rounds(clients.put('us-1', 'key', '1'))).toBe(1);
      expect(await rounds(clients.put('us-1', 'key', '2'))).toBe(1);
      expect(await rounds(clients.put('us-1', 'key', '3', { ifMatch: '*' }))).toBe(1);
      expect(await rounds(clients.put('ap-1', 'key', '4'))).toBe(2);
      expect((await clients.read('eu-1', 'key')).head.receipt.rounds).toBe(1);
      expect(await rounds(clients.put('ap-1', 'key', '5'))).toBe(1);
    }));

  it('can be written while a region is down, though a stream brings a promise before the question', () =>
    onStrongCluster({ us: 1, eu: { sharing: 2 }, ap: 1 }, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      await cluster.settle();
      // A new process has no ballot that was promised ahead, so it asks for one. Its own promise goes out with its change stream.
      cluster.crash('us-1');
      await cluster.start('us-1');
      await cluster.settle();
      cluster.crash('ap-1');
      let late = 0;
      cluster.passes = (from, to, message) => {
        if (!isAccept(message)) return true;
        cluster.passes = () => true;
        const { network } = cluster.simulated;
        cluster.time.at(100, () => network.send(from as NodeName, to as NodeName, encodeMessage(message)));
        late += 1;
        return false;
      };
      const { receipt } = (await clients.put('us-1', 'key', 'two')).head;
      expect(late).toBe(1);
      expect(receipt).toMatchObject({ rounds: 1 });
      expect(receipt.tookMs).toBeLessThan(500);
    }));

  it('shows a later reader everything that an earlier one has seen', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      await acceptedAtUsOnly(clients, cluster, 'key', 'two');
      cluster.split('eu-1', 'ap-1');
      expect(await clients.get('eu-1', 'key')).toBe('two');
      cluster.heal();
      cluster.crash('us-1');
      await cluster.settle();
      expect(await clients.get('ap-1', 'key')).toBe('two');
    }));
});

describe('a change without an idempotency key', () => {
  it('is applied once, though the replies to its first attempt were lost', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      const first = await clients.put('us-1', 'key', 'before');
      let lost = 0;
      // The replies to the first attempt to accept are lost; it tries again by itself.
      cluster.passes = (_from, to, message) => !(to === 'us-1' && isReadResult(message) && ++lost <= 2);
      const second = await clients.put('us-1', 'key', 'after', matching(first));
      expect(lost).toBeGreaterThan(2);
      const versions = [first, second].map(({ head }) => Number(/^v(\d+)\./.exec(head.etag)?.[1]));
      expect(versions).toEqual([1, 2]);
      expect((await clients.read('eu-1', 'key')).head.etag).toBe(second.head.etag);
    }));
});

it('a proposer that remembers a small value does not keep the large request that it came in', () =>
  onCluster({ us: 1 }, async (cluster) => {
    const { namespaces, keyValues } = cluster.node('us-1').service;
    await namespaces.put('exact', { mode: 'strong' }, optionsOf());
    const request = Buffer.alloc(4_000, '1');
    const value = { body: request.subarray(0, 1), contentType: 'application/json' };
    await keyValues.put('exact', 'key', value, undefined, optionsOf());
    request.fill('7');
    const reply = await keyValues.edit('exact', 'key', { kind: 'increment', by: 1 }, optionsOf());
    expect(reply.counter).toBe('2');
  }));

it.each([
  ['key-reused', {}, 'IDEMPOTENCY_KEY_REUSED'],
  ['too-many-requests', {}, 'RATE_LIMITED'],
  ['superseded', {}, 'INVALID_PARAMETER'],
  ['forgotten', {}, 'OUTCOME_UNKNOWN'],
  ['condition-failed', { isRefused: true }, 'STORE_FULL'],
  ['repeated', { isRefused: true }, 'no error'],
  ['changed', { isRefused: true, writeId: { client: 'c' } }, 'no error'],
  ['condition-failed', { isRefused: true, writeId: { client: 'c' } }, 'STORE_FULL'],
])(
  'a write with the verdict %s and %j ends with %s',
  async (kind, given: { isRefused?: boolean; writeId?: object }, code) => {
    const verdict = { kind, writer: null, version: 1, seen: EMPTY_VECTOR };
    const keyValues = new StrongKeyValues(
      stub({ clusterClock: manualClock(), hashes: { text: () => 1n } }),
      stub({ changes: { change: async () => ({ verdict, served: {} }) } }),
      stub({}),
    );
    const written = keyValues.write(
      stub({ id: 'n.1', name: 'n', mode: 'strong' }),
      stub({ key: storedKey('k'), mutation: { kind: 'delete' }, session: EMPTY_VECTOR }),
      stub({
        deferredRejection: given.isRefused ? new MeridianError('STORE_FULL', '') : undefined,
        clientWrite: given.writeId,
      }),
      stub({ deadline: {} }),
    );
    expect(await codeOf(written)).toBe(code);
  },
);
