import { describe, expect, it } from 'vitest';
import { codeOf, THREE_REGIONS } from '../cluster.testing.ts';
import { acceptedAtUsOnly, matching, NODES, onStrongCluster } from '../strong/registers/strong-cluster.testing.ts';

describe('a strong namespace', () => {
  it('lets a write with If-Match through only with the latest tag, from any region', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients) => {
      const first = await clients.put('us-1', 'key', 'one');
      expect((await clients.read('ap-1', 'key')).head.etag).toBe(first.head.etag);
      const second = await clients.put('eu-1', 'key', 'two', matching(first));
      expect(second.head.etag).not.toBe(first.head.etag);
      for (const node of NODES)
        expect(await codeOf(clients.put(node, 'key', 'no', matching(first)))).toBe('CONDITION_FAILED');
      expect(await codeOf(clients.delete('us-1', 'key', matching(first)))).toBe('CONDITION_FAILED');
      expect((await clients.delete('ap-1', 'key', matching(second))).existed).toBe(true);
      // The tag of the absence is no tag of a value.
      const gone = await clients.read('us-1', 'key');
      expect(await codeOf(clients.put('us-1', 'key', 'no', matching(gone)))).toBe('CONDITION_FAILED');
      expect(await codeOf(clients.put('us-1', 'key', 'no', { ifMatch: '*' }))).toBe('CONDITION_FAILED');
      const again = await clients.put('eu-1', 'key', 'three', { ifNoneMatch: '*' });
      expect(await codeOf(clients.put('us-1', 'key', 'no', { ifNoneMatch: '*' }))).toBe('CONDITION_FAILED');
      // A value that is made anew has none of the tags that were there before.
      expect(new Set([first, second, gone, again].map(({ head }) => head.etag)).size).toBe(4);
      expect(await clients.get('ap-1', 'key')).toBe('three');
    }));

  it('lets a create with a context through only if the context has seen the last delete', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients) => {
      const never = await clients.read('us-1', 'key');
      await clients.put('eu-1', 'key', 'came');
      await clients.delete('eu-1', 'key');
      const gone = await clients.read('us-1', 'key');
      const createFrom = ({ head }: { head: { context: string } }) =>
        codeOf(clients.create('ap-1', 'key', 'new', undefined, head.context));
      expect(await codeOf(clients.create('ap-1', 'key', 'new', undefined, 'made up'))).toBe('INVALID_CONTEXT');
      expect(await createFrom(never)).toBe('CONDITION_FAILED');
      expect(await createFrom(gone)).toBe('no error');
      expect(await createFrom(gone)).toBe('KEY_EXISTS');
    }));

  it('lets a write with an empty context through only where there is no value', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients) => {
      const fresh = { context: '' };
      await clients.put('us-1', 'key', 'one', undefined, fresh);
      expect(await codeOf(clients.put('eu-1', 'key', 'no', undefined, fresh))).toBe('CONDITION_FAILED');
      expect(await codeOf(clients.put('eu-1', 'key', 'no', { ifMatch: '*' }, fresh))).toBe('CONDITION_FAILED');
      await clients.delete('eu-1', 'key');
      await clients.put('ap-1', 'key', 'two', undefined, fresh);
      expect(await clients.get('us-1', 'key')).toBe('two');
    }));

  it('rejects a write with a context if the key has changed since', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients) => {
      const { head } = await clients.read('us-1', 'key');
      const first = await clients.put('eu-1', 'key', 'one', undefined, { context: head.context });
      expect(await codeOf(clients.put('ap-1', 'key', 'two', undefined, { context: head.context }))).toBe(
        'CONDITION_FAILED',
      );
      await clients.put('ap-1', 'key', 'two', undefined, { context: first.head.context });
      expect(await clients.get('us-1', 'key')).toBe('two');
    }));

  it('checks a context in addition to If-Match and If-None-Match', () =>
    onStrongCluster({ us: 1, eu: 1, ap: 1, sa: 1 }, { placement: { us: 1, eu: 1, ap: 1 } }, async (clients) => {
      // One holds a replica, the other passes the change on.
      for (const node of ['us-1', 'sa-1']) {
        const { head } = await clients.read(node, node);
        const first = await clients.put('eu-1', node, 'one');
        expect(await codeOf(clients.put(node, node, 'two', matching(first), { context: head.context }))).toBe(
          'CONDITION_FAILED',
        );
        await clients.delete('ap-1', node);
        expect(await codeOf(clients.put(node, node, 'two', { ifNoneMatch: '*' }, { context: head.context }))).toBe(
          'CONDITION_FAILED',
        );
        const gone = await clients.read(node, node);
        await clients.put(node, node, 'two', { ifNoneMatch: '*' }, { context: gone.head.context });
        expect(await clients.get('eu-1', node)).toBe('two');
      }
    }));

  it.each([
    ['under idempotency keys', true],
    ['without them', false],
  ])(
    'lets ten writers increment a counter at once, and counts each increment once, %s',
    { tags: 'ci' },
    (_how, isNamed) =>
      onStrongCluster({ us: 4, eu: 3, ap: 3 }, { placement: { us: 4, eu: 3, ap: 3 } }, async (clients, cluster) => {
        const nodes = cluster.simulated.members.map(({ name }) => name as string);
        expect(nodes).toHaveLength(10);
        const more = { timeoutMs: 20_000 };
        await clients.put('us-1', 'counter', '0');
        const codes: string[] = [];
        const count = (code: string) => codes.filter((one) => one === code).length;
        const addTwice = async (node: string): Promise<void> => {
          for (let added = 0; added < 2;) {
            const read = await clients.read(node, 'counter', more);
            const value = Number(new TextDecoder().decode(read.values[0]?.body));
            const named = isNamed ? { idempotencyKey: `${node} ${codes.length}` } : {};
            const conditions = { ...matching(read), ...named };
            const code = await codeOf(clients.put(node, 'counter', String(value + 1), conditions, more));
            codes.push(code);
            if (code === 'no error') added += 1;
          }
        };
        await Promise.all(nodes.map(addTwice));
        expect(count('CONDITION_FAILED')).toBeGreaterThan(0);
        // Who was long in doubt, while many others wrote, cannot find out what became of a change that has no name.
        const unknown = isNamed ? 0 : count('OUTCOME_UNKNOWN');
        expect(codes).toHaveLength(20 + count('CONDITION_FAILED') + unknown);
        const value = Number(await clients.get('us-2', 'counter'));
        expect(value).toBeGreaterThanOrEqual(20);
        expect(value).toBeLessThanOrEqual(20 + unknown);
        for (const node of ['eu-3', 'ap-1']) expect(await clients.get(node, 'counter')).toBe(String(value));
      }),
  );

  it('lets one of ten concurrent creates through', { tags: 'ci' }, () =>
    onStrongCluster({ us: 4, eu: 3, ap: 3 }, { placement: { us: 4, eu: 3, ap: 3 } }, async (clients, cluster) => {
      const nodes = cluster.simulated.members.map(({ name }) => name as string);
      const more = { timeoutMs: 20_000 };
      const codes = await Promise.all(
        nodes.map((node) => codeOf(clients.put(node, 'lock', node, { ifNoneMatch: '*' }, more))),
      );
      const winner = nodes[codes.indexOf('no error')];
      expect(codes.filter((code) => code === 'no error')).toHaveLength(1);
      expect(codes.filter((code) => code === 'CONDITION_FAILED')).toHaveLength(9);
      for (const node of nodes) expect(await clients.get(node, 'lock')).toBe(winner);
    }),
  );

  it('shows every later reader the value for which it rejected a write', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      const first = await clients.put('us-1', 'key', 'one');
      await acceptedAtUsOnly(clients, cluster, 'key', 'two');
      // eu-1 receives messages from us-1, and not from ap-1: it finds what us-1 alone has accepted.
      cluster.split('eu-1', 'ap-1');
      expect(await codeOf(clients.put('eu-1', 'key', 'three', matching(first)))).toBe('CONDITION_FAILED');
      cluster.heal();
      cluster.crash('us-1');
      await cluster.settle();
      expect(await clients.get('ap-1', 'key')).toBe('two');
    }));
});
