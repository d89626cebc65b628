import { LAYOUT_DEFINITION_NAME } from '@meridian/core/cluster/definitions/layout-definition';
import { definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import type { Message } from '@meridian/core/protocol/messages';
import { describe, expect, it } from 'vitest';
import { SimulatedServer } from '../../../../../../test/simulation/ports/simulated-database.ts';
import { codeOf, layoutOf, onCluster, optionsOf } from '../../cluster.testing.ts';
import { isChosenNotice } from '../../strong/registers/register-messages.testing.ts';
import { beginChange, changeTo, untilPhase, withoutStore } from './changing-cluster.testing.ts';

const SHARED_EU = { us: 1, eu: { sharing: 2 } };

/** Whether eu-2 could learn by this message how far the layout is. */
function isNews(from: string, to: string, message: Message): boolean {
  const call = message.kind === 'request' ? message.call : undefined;
  const hasLayoutRow = message.kind === 'response' && JSON.stringify(message).includes(LAYOUT_DEFINITION_NAME);
  if (to === 'eu-2') return message.kind === 'committed' || call?.kind === 'merge' || hasLayoutRow;
  return from === 'eu-2' && call?.kind === 'register' && call.keys.includes(definitionKey(LAYOUT_DEFINITION_NAME));
}

it('a new phase is sent by the node that begins it, not by every node to all others', { tags: 'ci' }, () =>
  onCluster({ us: 2, eu: 2, ap: 2 }, async (cluster) => {
    let sent = 0;
    cluster.passes = (_from, _to, message) => {
      const call = message.kind === 'request' ? message.call : undefined;
      if (call?.kind === 'merge' && call.rows.some(([key]) => key === definitionKey(LAYOUT_DEFINITION_NAME))) sent++;
      return true;
    };
    await changeTo(cluster, { us: 2, eu: 2, ap: 3 });
    // Seven phases, each for seven nodes.
    expect(sent).toBeLessThan(100);
  }),
);

describe('a node that is more than one phase behind', () => {
  it('gets no reply from the old replicas, which do not decide any more', { tags: 'ci' }, () =>
    onCluster({ ...SHARED_EU, ap: 1 }, async (cluster) => {
      const strong = { in: 'locks', timeoutMs: 3_000 };
      await cluster.node('us-1').service.namespaces.put('locks', { mode: 'strong' }, optionsOf());
      await cluster.put('us-1', 'key', 'old', strong);
      // The replicas are us-1, eu-1 and ap-1, and then ap-2 instead of ap-1.
      await beginChange(cluster, withoutStore('ap-1', layoutOf({ ...SHARED_EU, ap: 2 }).regions));
      await untilPhase(cluster, 'copying');
      // The other node of its store takes part in the change, so nobody waits for it.
      cluster.simulated.pause(cluster.member('eu-2'));
      cluster.passes = (...sent) => !isNews(...sent);
      await untilPhase(cluster, 'switched');
      await cluster.node('us-1').service.layout.steer('pause', optionsOf({ timeoutMs: 5_000 }));
      // It would read the layout there.
      const database = cluster.member('eu-2').disk;
      if (!(database instanceof SimulatedServer)) throw new Error('eu-2 has no database');
      database.stop();
      cluster.simulated.resume(cluster.member('eu-2'));
      await cluster.settle();
      expect(cluster.node('eu-2').metrics().layout.phase).toBe('copying');

      cluster.passes = (from, to, message) => !isNews(from, to, message) && !isChosenNotice(message);
      const code = await codeOf(cluster.put('eu-2', 'key', 'new', strong));
      // If they had taken the write, nobody else would have it.
      for (const node of ['eu-2', 'us-1', 'ap-1']) cluster.crash(node);
      database.isDown = false;
      await cluster.settle();
      const value = await cluster.get('eu-1', 'key', { ...strong, level: 'strong' });
      expect([code, value]).toEqual(['QUORUM_UNAVAILABLE', ['old']]);
    }),
  );
});
