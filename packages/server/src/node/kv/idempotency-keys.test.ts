import { ERRORS, type MeridianError } from '@meridian/core/base/errors';
import { describe, expect, it } from 'vitest';
import { codeOf, THREE_REGIONS, valuesOf } from '../cluster.testing.ts';
import { isAccept, isReadResult } from '../strong/registers/register-messages.testing.ts';
import {
  acceptedAtUsOnly,
  EXACT,
  matching,
  NODES,
  onStrongCluster,
  strongOptions,
} from '../strong/registers/strong-cluster.testing.ts';

describe('a change under an idempotency key', () => {
  const ORDER = { idempotencyKey: 'order-7' } as const;

  it('is applied once, though its response was lost, its node died, and others were asked again', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'before');
      let isProposed = false;
      cluster.passes = (from, to, message) => {
        if (from === 'us-1' && isAccept(message)) isProposed = true;
        return !(isProposed && to === 'us-1' && isReadResult(message));
      };
      const sent = clients.put('us-1', 'key', 'ordered', ORDER, { timeoutMs: 300 });
      expect(await codeOf(sent)).toBe('OUTCOME_UNKNOWN');
      cluster.crash('us-1');
      cluster.passes = () => true;
      const again = await clients.put('eu-1', 'key', 'ordered', ORDER);
      expect(again.existed).toBe(true);
      const other = await clients.put('ap-1', 'key', 'after');
      await cluster.start('us-1');
      await cluster.settle();
      for (const node of NODES) {
        const repeated = await clients.put(node, 'key', 'ordered', ORDER);
        expect([repeated.head.etag, repeated.timeMs, repeated.existed]).toEqual([again.head.etag, again.timeMs, true]);
      }
      expect((await clients.read('eu-1', 'key')).head.etag).toBe(other.head.etag);
      expect(await clients.get('us-1', 'key')).toBe('after');
    }));

  it('is applied once, though it is sent to all nodes at once', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients) => {
      const first = await clients.put('eu-1', 'key', 'before');
      const responses = await Promise.all(
        NODES.map((node) => clients.put(node, 'key', 'ordered', { ...ORDER, ...matching(first) })),
      );
      expect(new Set(responses.map(({ head }) => head.etag)).size).toBe(1);
      expect((await clients.read('us-1', 'key')).head.etag).toBe(responses[0]?.head.etag);
    }));

  it('repeats the result of a create and of a delete', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients) => {
      const made = await clients.create('us-1', 'key', 'value', ORDER);
      const madeAgain = await clients.create('eu-1', 'key', 'value', ORDER);
      expect([madeAgain.head.etag, madeAgain.existed]).toEqual([made.head.etag, false]);
      const key = { idempotencyKey: 'cancel-7' };
      expect((await clients.delete('ap-1', 'key', key)).existed).toBe(true);
      await clients.put('us-1', 'key', 'new');
      expect((await clients.delete('eu-1', 'key', key)).existed).toBe(true);
      expect(await clients.get('eu-1', 'key')).toBe('new');
    }));

  it('rejects every other change with the same key at every node', () =>
    onStrongCluster({ ...THREE_REGIONS, sa: 1 }, { placement: { us: 1, eu: 1, ap: 1 } }, async (clients) => {
      await clients.put('us-1', 'key', 'before');
      const made = await clients.put('eu-1', 'key', 'ordered', ORDER);
      const html = { body: new TextEncoder().encode('ordered'), contentType: 'text/html' };
      const others: Readonly<Record<string, (node: string) => Promise<unknown>>> = {
        'another value': (node) => clients.put(node, 'key', 'other', ORDER),
        'another type': (node) =>
          clients.cluster
            .node(node)
            .service.keyValues.put(EXACT, 'key', html, undefined, strongOptions({ conditions: ORDER })),
        'another time to live': (node) => clients.put(node, 'key', 'ordered', ORDER, { ttlSeconds: 60 }),
        'a condition that holds': (node) => clients.put(node, 'key', 'ordered', { ...ORDER, ...matching(made) }),
        'one that does not': (node) => clients.put(node, 'key', 'ordered', { ...ORDER, ifNoneMatch: '*' }),
        'a create': (node) => clients.create(node, 'key', 'ordered', ORDER),
        'a delete': (node) => clients.delete(node, 'key', ORDER),
      };
      for (const node of [...NODES, 'sa-1'])
        for (const [what, change] of Object.entries(others))
          expect(await codeOf(change(node)), `${what} at ${node}`).toBe('IDEMPOTENCY_KEY_REUSED');
      const after = await clients.read('ap-1', 'key');
      expect([after.head.etag, valuesOf(after)]).toEqual([made.head.etag, ['ordered']]);
      expect((await clients.put('ap-1', 'key', 'ordered', ORDER)).head.etag).toBe(made.head.etag);
    }));

  it('does not invite to make the change twice under a new key', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients) => {
      await clients.put('us-1', 'key', 'paid 5', ORDER);
      const rejected = await clients.put('us-1', 'key', 'paid 5.00', ORDER).catch((error: MeridianError) => error);
      expect(rejected).toMatchObject({ code: 'IDEMPOTENCY_KEY_REUSED' });
      expect((rejected as MeridianError).message).toMatch(/earlier write .* already used.* Read the key before/);
      expect(ERRORS.IDEMPOTENCY_KEY_REUSED.retry).toBe('check');
    }));

  it('rejects a put with the key of a delete', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients) => {
      await clients.put('us-1', 'key', 'before');
      await clients.delete('us-1', 'key', ORDER);
      expect(await codeOf(clients.put('us-1', 'key', 'fresh', ORDER))).toBe('IDEMPOTENCY_KEY_REUSED');
      expect(await clients.get('us-1', 'key')).toBeUndefined();
      expect((await clients.delete('eu-1', 'key', ORDER)).existed).toBe(true);
    }));

  it('shows every later reader the value that it has seen when it is rejected', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one', ORDER);
      await acceptedAtUsOnly(clients, cluster, 'key', 'two');
      // eu-1 receives messages from us-1, and not from ap-1: it finds what us-1 alone has accepted.
      cluster.split('eu-1', 'ap-1');
      expect(await codeOf(clients.put('eu-1', 'key', 'three', ORDER))).toBe('IDEMPOTENCY_KEY_REUSED');
      cluster.heal();
      cluster.crash('us-1');
      await cluster.settle();
      expect(await clients.get('ap-1', 'key')).toBe('two');
    }));

  it('repeats the region that wrote, whichever node responds and whoever has written since', () =>
    onStrongCluster({ ...THREE_REGIONS, sa: 1 }, { placement: { us: 1, eu: 1, ap: 1 } }, async (clients) => {
      expect((await clients.put('eu-1', 'key', 'ordered', ORDER)).region).toBe('eu');
      for (const node of [...NODES, 'sa-1'])
        expect((await clients.put(node, 'key', 'ordered', ORDER)).region).toBe('eu');
      await clients.cluster.settle();
      expect((await clients.put('ap-1', 'key', 'after')).region).toBe('ap');
      for (const node of [...NODES, 'sa-1'])
        expect((await clients.put(node, 'key', 'ordered', ORDER)).region).toBe('eu');
    }));

  it('counts for one record key only', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients) => {
      await clients.put('us-1', 'left', 'one', ORDER);
      await clients.put('us-1', 'right', 'two', ORDER);
      expect([await clients.get('eu-1', 'left'), await clients.get('eu-1', 'right')]).toEqual(['one', 'two']);
      const first = await clients.put('us-1', 'left', 'same');
      const second = await clients.put('us-1', 'left', 'same');
      expect(first.head.etag).not.toBe(second.head.etag);
    }));
});
