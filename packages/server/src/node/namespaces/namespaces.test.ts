// @module-tag ci

import type { Call } from '@meridian/core/protocol/calls';
import { carries } from '@meridian/core/protocol/messages.testing';
import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, THREE_REGIONS } from '../cluster.testing.ts';
import { asks } from '../strong/registers/register-messages.testing.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'] as const;

/** A proposal for the register of a definition. */
function isAccept(call: Call): boolean {
  return asks(call, 'accept');
}

describe('namespaces', () => {
  it('that are created twice at once with different settings are the same everywhere, and the later creator gets an error', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const [left, right] = await Promise.allSettled([
        cluster.node('us-1').service.namespaces.put('race', { conflict: 'lww', placement: { us: 1 } }, optionsOf()),
        cluster.node('ap-1').service.namespaces.put('race', { conflict: 'siblings', placement: 'all' }, optionsOf()),
      ]);
      const made = [left, right].filter((outcome) => outcome.status === 'fulfilled').map(({ value }) => value);
      const rejected = [left, right].filter((outcome) => outcome.status === 'rejected');
      // Its placement cannot become the other's.
      expect(rejected.map(({ reason }) => (reason as { code: string }).code)).toEqual(['NAMESPACE_CONFLICT']);
      expect(made.map(({ isNew }) => isNew)).toEqual([true]);
      await cluster.settle();
      for (const node of NODES)
        expect(await cluster.node(node).service.namespaces.find('race', optionsOf())).toEqual(made[0]?.namespace);
    }));

  it('that are changed twice at once have both changes', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('shop', {}, optionsOf());
      await Promise.all([
        cluster.node('us-1').service.namespaces.put('shop', { conflict: 'lww' }, optionsOf()),
        cluster.node('eu-1').service.namespaces.put('shop', { defaultTtlSeconds: 9 }, optionsOf()),
        cluster.node('ap-1').service.namespaces.put('shop', { ledgerKeepSeconds: 60 }, optionsOf()),
      ]);
      await cluster.settle();
      for (const node of NODES)
        expect(await cluster.node(node).service.namespaces.find('shop', optionsOf())).toMatchObject({
          conflict: 'lww',
          defaultTtlSeconds: 9,
          ledgerKeepSeconds: 60,
        });
    }));

  it('that are created twice at once with the same settings are created once', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const change = { mode: 'strong', placement: { us: 1, eu: 1 } } as const;
      const made = await Promise.all(
        NODES.map((node) => cluster.node(node).service.namespaces.put('race', change, optionsOf())),
      );
      expect(made.filter(({ isNew }) => isNew)).toHaveLength(1);
      expect(new Set(made.map(({ namespace }) => namespace.id)).size).toBe(1);
    }));

  it('can be used through every node immediately, even before the definition has reached it', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      // Nothing streams: whoever is asked must ask itself.
      cluster.passes = (_from, _to, message) => message.kind !== 'replicationBatch';
      for (const mode of ['eventual', 'strong'] as const) {
        const placement = { us: 1, eu: 1 };
        await cluster.node('ap-1').service.namespaces.put(mode, { mode, placement }, optionsOf());
        await cluster.put('ap-1', 'key', 'value', { in: mode });
        expect(await cluster.get('ap-1', 'key', { in: mode, level: 'strong' })).toEqual(['value']);
        expect(await cluster.get('eu-1', 'key', { in: mode, level: 'quorum' })).toEqual(['value']);
      }
    }));

  it('are found through a node that did not find them a moment before', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (const mode of ['eventual', 'strong'] as const) {
        expect(await codeOf(cluster.get('ap-1', 'key', { in: mode }))).toBe('NAMESPACE_NOT_FOUND');
        await cluster.node('us-1').service.namespaces.put(mode, { mode }, optionsOf());
        await cluster.put('ap-1', 'key', 'value', { in: mode });
      }
    }));

  it('that were dropped and created again become known to a node that missed both when it is asked for a key', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('shop', { mode: 'strong' }, optionsOf());
      await cluster.put('us-1', 'key', 'old', { in: 'shop' });
      await cluster.settle();
      cluster.passes = (_from, to, message) => !(to === 'ap-1' && message.kind === 'replicationBatch');
      await cluster.node('us-1').service.drops.drop('shop', optionsOf());
      await cluster.node('us-1').service.namespaces.put('shop', { mode: 'strong' }, optionsOf());
      await cluster.put('us-1', 'key', 'new', { in: 'shop' });
      // ap-1 learns of the second when it is asked to promise for it.
      expect((await cluster.node('ap-1').service.namespaces.find('shop', optionsOf())).id).toBe('shop.2');
      expect(await cluster.get('ap-1', 'key', { in: 'shop', level: 'strong' })).toEqual(['new']);
    }));

  it('stay dropped on every node and after a restart if they were changed at the same time', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (let race = 0; race < 4; race++) {
        const name = `race-${race}`;
        await cluster.node('us-1').service.namespaces.put(name, {}, optionsOf());
        await cluster.settle();
        const dropped = cluster.node('us-1').service.drops.drop(name, optionsOf());
        await cluster.time.sleep(race * 20);
        const changed = cluster.node('ap-1').service.namespaces.put(name, { defaultTtlSeconds: 9 }, optionsOf());
        const codes = [await codeOf(dropped), await codeOf(changed)];
        expect(codes).not.toContain('INTERNAL');
        await cluster.settle();
        cluster.crash('eu-1');
        await cluster.start('eu-1');
        await cluster.settle();
        const ids = await Promise.all(
          NODES.map((node) =>
            cluster
              .node(node)
              .service.namespaces.find(name, optionsOf())
              .then(
                ({ id }) => id,
                () => 'none',
              ),
          ),
        );
        // The change may have come after the drop, and made another of the same name.
        expect(new Set(ids).size).toBe(1);
        expect(ids[0]).not.toBe(`${name}.1`);
      }
    }));

  it('share no data with a dropped one of the same name', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const first = await cluster.node('us-1').service.namespaces.put('shop', {}, optionsOf());
      await cluster.put('us-1', 'key', 'old', { in: 'shop' });
      await cluster.settle();
      await cluster.node('eu-1').service.drops.purge('shop', optionsOf());
      const second = await cluster.node('ap-1').service.namespaces.put('shop', {}, optionsOf());
      expect([second.isNew, second.namespace.id === first.namespace.id]).toEqual([true, false]);
      await cluster.settle();
      for (const node of NODES) {
        expect(await cluster.get(node, 'key', { in: 'shop' })).toEqual([]);
        const left = [...cluster.member(node).disk.durableKeys()].filter((key) =>
          key.startsWith(`${first.namespace.id}\0`),
        );
        expect(left).toEqual([]);
      }
    }));

  it('can be neither created nor reported as missing without a majority', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.crash('us-1');
      cluster.crash('eu-1');
      await cluster.settle();
      const alone = cluster.node('ap-1');
      expect(await codeOf(alone.service.namespaces.put('alone', {}, optionsOf()))).toBe('QUORUM_UNAVAILABLE');
      expect(await codeOf(alone.service.namespaces.find('alone', optionsOf()))).toBe('QUORUM_UNAVAILABLE');
    }));

  it('report an unknown outcome if they may have been created and no majority confirms it', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      // The proposal arrives, and every response to it is lost.
      let isProposed = false;
      cluster.passes = (from, to, message) => {
        if (isProposed && to === 'us-1' && message.kind === 'response') return false;
        if (from === 'us-1' && message.kind === 'request' && isAccept(message.call)) isProposed = true;
        return true;
      };
      const made = cluster.node('us-1').service.namespaces.put('shop', {}, optionsOf({ timeoutMs: 500 }));
      expect(await codeOf(made)).toBe('OUTCOME_UNKNOWN');
      cluster.passes = () => true;
      expect((await cluster.node('eu-1').service.namespaces.find('shop', optionsOf())).name).toBe('shop');
    }));

  it('reject invalid names and settings', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const node = cluster.node('us-1');
      const rejected = (name: string, change: object) => codeOf(node.service.namespaces.put(name, change, optionsOf()));
      expect(await rejected('_catalog', {})).toBe('INVALID_NAMESPACE');
      expect(await rejected('Shop', {})).toBe('INVALID_NAMESPACE');
      expect(await rejected('shop', { placement: { us: 2 } })).toBe('INVALID_NAMESPACE');
      expect(await rejected('shop', { placement: { mars: 1 } })).toBe('INVALID_NAMESPACE');
      expect(await rejected('shop', { placement: { us: 0 } })).toBe('INVALID_NAMESPACE');
      expect(await rejected('shop', { defaultTtlSeconds: 0.5 })).toBe('INVALID_NAMESPACE');
      await node.service.namespaces.put('shop', { placement: { us: 1 } }, optionsOf());
      expect(await rejected('shop', { mode: 'strong' })).toBe('NAMESPACE_CONFLICT');
      expect(await rejected('shop', { mode: 'eventual' })).toBe('no error');
      expect(await rejected('shop', { placement: { us: 1, eu: 0 } })).toBe('no error');
      expect(await codeOf(node.service.drops.drop('default', optionsOf()))).toBe('NAMESPACE_CONFLICT');
      for (const none of ['none', 'n'.repeat(3_000), 'a\0b', 'Shop', ''])
        expect(await codeOf(node.service.drops.drop(none, optionsOf()))).toBe('NAMESPACE_NOT_FOUND');
      const century = 100 * 366 * 24 * 3600;
      expect(await rejected('shop', { defaultTtlSeconds: century, ledgerKeepSeconds: century })).toBe('no error');
      expect(await rejected('shop', { defaultTtlSeconds: century + 1 })).toBe('INVALID_NAMESPACE');
    }));

  it('with last-writer-wins keep hidden values, and restore them', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('last', { conflict: 'lww' }, optionsOf());
      await cluster.settle();
      cluster.split('us-1', 'eu-1');
      await cluster.put('us-1', 'key', 'one', { in: 'last' });
      await cluster.time.sleep(5);
      await cluster.put('eu-1', 'key', 'two', { in: 'last' });
      cluster.heal();
      await cluster.settle();
      expect(await cluster.get('ap-1', 'key', { in: 'last' })).toEqual(['two']);
      const [hidden] = (await cluster.node('ap-1').service.ledger.list('last', 'key', optionsOf())).items;
      expect(new TextDecoder().decode(hidden?.value.body)).toBe('one');
      await cluster.node('ap-1').service.ledger.restore('last', 'key', hidden?.id ?? '', optionsOf());
      await cluster.settle();
      for (const node of NODES) expect(await cluster.get(node, 'key', { in: 'last' })).toEqual(['one']);
      expect(await codeOf(cluster.node('ap-1').service.ledger.restore('last', 'key', 'us-1.none:9', optionsOf()))).toBe(
        'LEDGER_ENTRY_NOT_FOUND',
      );
    }));

  it('with last-writer-wins leave expired values out of the ledger, and restored values keep their expiry', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('last', { conflict: 'lww' }, optionsOf());
      await cluster.settle();
      cluster.split('us-1', 'eu-1');
      const hide = async (key: string, ttlSeconds: number) => {
        const brief = { body: new TextEncoder().encode('brief'), contentType: 'text/plain', ttlSeconds };
        await cluster.node('us-1').service.keyValues.put('last', key, brief, undefined, optionsOf());
        await cluster.time.sleep(5);
        await cluster.put('eu-1', key, 'other', { in: 'last' });
      };
      await hide('restored', 60);
      await hide('expired', 20);
      cluster.heal();
      await cluster.settle();
      // Now both are hidden for good: another write has replaced the winner.
      for (const key of ['restored', 'expired']) await cluster.put('eu-1', key, 'third', { in: 'last' });
      await cluster.settle();
      const ledger = async (key: string) =>
        (await cluster.node('eu-1').service.ledger.list('last', key, optionsOf())).items;
      const [restored] = await ledger('restored');
      const [expired] = await ledger('expired');
      const written = await cluster
        .node('eu-1')
        .service.ledger.restore('last', 'restored', restored?.id ?? '', optionsOf());
      expect(written.expiresAtMs).toBeLessThanOrEqual(restored?.value.expiresAtMs ?? 0);
      expect(await cluster.get('eu-1', 'restored', { in: 'last' })).toEqual(['brief']);
      await cluster.time.sleep(60_000);
      expect(await cluster.get('eu-1', 'restored', { in: 'last' })).toEqual([]);
      expect(await ledger('expired')).toEqual([]);
      const late = cluster.node('eu-1').service.ledger.restore('last', 'expired', expired?.id ?? '', optionsOf());
      expect(await codeOf(late)).toBe('LEDGER_ENTRY_NOT_FOUND');
    }));

  it('with last-writer-wins restore a value without expiry as such, whatever the default for new values', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('last', { conflict: 'lww' }, optionsOf());
      await cluster.settle();
      cluster.split('us-1', 'eu-1');
      await cluster.put('us-1', 'key', 'kept', { in: 'last' });
      await cluster.time.sleep(5);
      await cluster.put('eu-1', 'key', 'other', { in: 'last' });
      cluster.heal();
      await cluster.settle();
      await cluster.node('us-1').service.namespaces.put('last', { defaultTtlSeconds: 5 }, optionsOf());
      const [hidden] = (await cluster.node('us-1').service.ledger.list('last', 'key', optionsOf())).items;
      expect(hidden?.value.expiresAtMs).toBeNull();
      const written = await cluster.node('us-1').service.ledger.restore('last', 'key', hidden?.id ?? '', optionsOf());
      expect(written.expiresAtMs).toBeNull();
      await cluster.time.sleep(10_000);
      expect(await cluster.get('us-1', 'key', { in: 'last' })).toEqual(['kept']);
    }));

  it('show in the ledger what a session has seen, and nothing if no value is hidden', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('last', { conflict: 'lww' }, optionsOf());
      await cluster.node('us-1').service.namespaces.put('exact', { mode: 'strong' }, optionsOf());
      await cluster.put('us-1', 'key', 'value', { in: 'exact' });
      for (const level of ['eventual', 'session', 'quorum', 'strong'] as const)
        expect((await cluster.node('us-1').service.ledger.list('exact', 'key', optionsOf({ level }))).items).toEqual(
          [],
        );
      await cluster.settle();
      // ap-1 receives no write, neither from a stream nor ahead of one.
      cluster.passes = (_from, to, message) =>
        to !== 'ap-1' || !(message.kind === 'replicationBatch' || carries(message, 'merge'));
      cluster.split('us-1', 'eu-1');
      await cluster.put('us-1', 'key', 'one', { in: 'last' });
      await cluster.time.sleep(5);
      await cluster.put('eu-1', 'key', 'two', { in: 'last' });
      cluster.heal();
      await cluster.settle();
      const { session } = (
        await cluster.node('us-1').service.keyValues.get('last', 'key', optionsOf({ level: 'session' }))
      ).head;
      const shown = async (more: object) => {
        const { items } = await cluster
          .node('ap-1')
          .service.ledger.list('last', 'key', optionsOf({ level: 'session', ...more }));
        return items.map(({ value }) => new TextDecoder().decode(value.body));
      };
      expect(await shown({})).toEqual([]);
      expect(await shown({ session })).toEqual(['one']);
      expect(await codeOf(shown({ session: 'none' }))).toBe('INVALID_SESSION');
      // Who has read it in the ledger does not find it gone elsewhere.
      const read = await cluster.node('us-1').service.ledger.list('last', 'key', optionsOf({ level: 'session' }));
      expect(read.items).toHaveLength(1);
      expect(await shown({ session: read.session })).toEqual(['one']);
    }));
});
