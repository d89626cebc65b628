import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, THREE_REGIONS } from '../cluster.testing.ts';
import { isChosenNotice } from '../strong/registers/register-messages.testing.ts';
import { inTurn, onStrongCluster } from '../strong/registers/strong-cluster.testing.ts';

describe('a session that changes its region with every request', () => {
  it('reads its own writes in eventual and strong namespaces, in any order', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      // What is written reaches the others late: nothing is read by luck.
      cluster.passes = (_from, _to, message) => !(isChosenNotice(message) && cluster.time.nowMs % 3 > 1);
      let session: string | undefined;
      for (let turn = 0; turn < 12; turn++) {
        const level = 'session' as const;
        const at = { level, session, timeoutMs: 4_000 };
        const isStrong = turn % 3 !== 0;
        const written = isStrong
          ? await clients.put(inTurn(turn), 'key', `${turn}`, undefined, at)
          : await cluster.put(inTurn(turn), 'key', `${turn}`, at);
        session = written.head.session;
        for (const offset of [1, 2]) {
          const again = { level, session, timeoutMs: 4_000 };
          const strong = await clients.read(inTurn(turn + offset), 'key', again);
          if (isStrong) expect(new TextDecoder().decode(strong.values[0]?.body)).toBe(`${turn}`);
          session = strong.head.session;
          const eventual = await cluster
            .node(inTurn(turn + offset))
            .service.keyValues.get('default', 'key', optionsOf({ ...again, session }));
          expect(new TextDecoder().decode(eventual.values[0]?.body)).toBe(`${turn - (turn % 3)}`);
          expect(eventual.values).toHaveLength(1);
          session = eventual.head.session;
        }
      }
    }));

  it('sees what the writer of a strong value had seen', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      cluster.passes = (from, to, message) => !(from === 'us-1' && to === 'ap-1' && isChosenNotice(message));
      const cause = await cluster.put('us-1', 'cause', 'seen', { level: 'session' });
      await clients.put('us-1', 'effect', 'done', undefined, { level: 'session', session: cause.head.session });
      const { head } = await clients.read('ap-1', 'effect', { level: 'session' });
      // ap-1 has not got it; a session that has seen the effect must not find the cause missing.
      expect(await cluster.get('ap-1', 'cause')).toEqual([]);
      expect(await cluster.get('ap-1', 'cause', { level: 'session', session: head.session })).toEqual(['seen']);
    }));
});

it('keeps the token of a session short in a cluster of many stores, and every node reads it', { tags: 'ci' }, () =>
  onCluster({ 'us-east': 18, 'eu-central': 1 }, async (cluster) => {
    let session: string | undefined;
    const writeEverywhere = async (value: string) => {
      for (let at = 0; at < 120; at++)
        ({ session } = (await cluster.put('us-east-1', `key-${at}`, value, { session })).head);
    };
    await writeEverywhere('first');
    await cluster.time.sleep(3_000);
    for (const { name } of cluster.simulated.members.slice(0, 18)) cluster.split(name, 'eu-central-1');
    await writeEverywhere('second');
    expect(session?.length).toBeLessThan(18 * 17 + 24);
    expect(await codeOf(cluster.get('eu-central-1', 'key-1', { session, level: 'session' }))).not.toBe('no error');
    expect(await cluster.get('us-east-2', 'key-1', { session, level: 'session' })).toEqual(['second']);
  }),
);
