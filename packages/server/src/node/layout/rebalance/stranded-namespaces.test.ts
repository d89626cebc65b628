import { describe, expect, it } from 'vitest';
import { codeOf, layoutOf, onCluster, optionsOf, type TestCluster } from '../../cluster.testing.ts';
import type { NamespaceChange } from '../../service/namespaces.ts';
import { asks } from '../../strong/registers/register-messages.testing.ts';
import { beginChange, startNew, untilPhase, untilStable } from './changing-cluster.testing.ts';

const FOUR = { us: 1, eu: 1, ap: 1, af: 1 };
const THREE = { us: 1, eu: 1, ap: 1 };
const options = optionsOf({ timeoutMs: 5_000 });

function create(cluster: TestCluster, node: string, name: string, change: NamespaceChange): Promise<string> {
  return codeOf(cluster.node(node).service.namespaces.put(name, change, options));
}

describe('a namespace that is only in a region that leaves', () => {
  it('keeps the layout from being changed, also if it was created after the plan', () =>
    onCluster(FOUR, async (cluster) => {
      const { version } = await cluster.node('us-1').service.layout.agreed(options);
      const next = await startNew(cluster, layoutOf(THREE).regions);
      expect(await create(cluster, 'ap-1', 'local', { placement: { af: 1 } })).toBe('no error');
      await expect(cluster.node('us-1').applyLayout(next, version, options)).rejects.toMatchObject({
        code: 'LAYOUT_CONFLICT',
        figures: { namespaces: ['local'] },
      });
      // It can be restored, so its data must not leave either.
      await cluster.put('af-1', 'key', 'value', { in: 'local' });
      await cluster.node('us-1').service.drops.drop('local', options);
      for (const attempt of [
        cluster.node('us-1').applyLayout(next, version, options),
        cluster.node('us-1').service.layout.plan(next, options),
      ])
        await expect(attempt).rejects.toThrow('without replicas: local (dropped).');
      await cluster.node('us-1').service.drops.purge('local', options);
      await cluster.node('us-1').applyLayout(next, version, options);
      await untilStable(cluster);
    }));

  it('cancels the change if it is created at the same moment, by a node that does not know of it', () =>
    onCluster(FOUR, async (cluster) => {
      const next = await startNew(cluster, layoutOf(THREE).regions);
      const { version } = await cluster.node('us-1').service.layout.agreed(options);
      let isHeldBack = true;
      // The proposal of ap-1 reaches the others once they know of the change.
      cluster.passes = (from, _to, message) =>
        !isHeldBack || !(from === 'ap-1' && message.kind === 'request' && asks(message.call, 'accept'));
      const created = create(cluster, 'ap-1', 'local', { placement: { af: 1 } });
      await cluster.time.sleep(150);
      await cluster.node('us-1').applyLayout(next, version, options);
      isHeldBack = false;
      expect(await created).toBe('no error');
      await untilStable(cluster);
      expect(cluster.node('us-1').service.layout.status().reason).toContain('without replicas: local.');
      expect((await cluster.node('us-1').service.layout.agreed(options)).regions).toHaveLength(4);
      await cluster.put('us-1', 'key', 'value', { in: 'local', timeoutMs: 5_000 });
      expect(await cluster.get('af-1', 'key', { in: 'local' })).toEqual(['value']);
    }));

  it('cannot be created while the layout changes', { tags: 'ci' }, () =>
    onCluster(FOUR, async (cluster) => {
      await beginChange(cluster, layoutOf(THREE).regions);
      expect(await create(cluster, 'ap-1', 'local', { placement: { af: 1 } })).toBe('NAMESPACE_CONFLICT');
      expect(await create(cluster, 'ap-1', 'both', { placement: { us: 1, af: 1 } })).toBe('NAMESPACE_CONFLICT');
      await untilStable(cluster);
    }),
  );
});

describe('a namespace that is only in a region that joins', () => {
  it.each(['announced', 'copying', 'both'])(
    'can be created once the change is complete, not while it is %s',
    { tags: 'ci' },
    (phase) =>
      onCluster(THREE, async (cluster) => {
        await beginChange(cluster, layoutOf(FOUR).regions);
        await untilPhase(cluster, phase);
        expect(await create(cluster, 'us-1', 'local', { placement: { af: 1 } })).toBe('NAMESPACE_CONFLICT');
        // With another region it can be used at once.
        expect(await create(cluster, 'us-1', 'both', { placement: { us: 1, af: 1 } })).toBe('no error');
        await cluster.put('us-1', 'key', 'value', { in: 'both', timeoutMs: 5_000 });
        await untilStable(cluster);
        expect(await create(cluster, 'us-1', 'local', { placement: { af: 1 } })).toBe('no error');
        cluster.crash('us-1');
        expect(await cluster.get('af-1', 'key', { in: 'both' })).toEqual(['value']);
      }),
  );
});
