import type { NodeName } from '@meridian/core/base/ids';
import { carries } from '@meridian/core/protocol/messages.testing';
import { encodeMessage } from '@meridian/core/protocol/wire';
import { StoreFailedError } from '@meridian/server/ports/store';
import { expect, it } from 'vitest';
import { isWhole } from '../../cluster/member.ts';
import type { SimulatedServer } from '../../ports/simulated-database.ts';
import { playExample, type Script } from './script.ts';

const regions = { us: { sharing: 2 }, eu: 1 };
const isJudged = ({ judge, namespace, key }: Script) => judge.historyOf(namespace, key).isJudged;

it('judges an update that a node diverts to another node of its database, which has the same command open', () =>
  playExample({
    regions,
    settings: { placement: { us: 1 } },
    async steps(client) {
      const { cluster, namespace, key } = client;
      const { store } = cluster.member('us-2').process!;
      const working = store.update.bind(store);
      store.update = () => Promise.reject(new StoreFailedError('The connection broke.'));
      // The request at us-1 stays open until the diverted write has arrived.
      const { keyValues } = cluster.node('us-1').unguardedService;
      const update = keyValues.update.bind(keyValues);
      keyValues.update = (...call) => cluster.time.sleep(500).then(() => update(...call));
      await client.twins('APPEND x');
      store.update = working;
      expect(await cluster.get('us-1', key, { in: namespace.name })).toEqual(['xx']);
      expect(isJudged(client)).toBe(true);
    },
  }));

it('judges updates that the nodes of a database forward to each other during its bootstrap', () =>
  playExample({
    regions,
    async steps(client) {
      const { cluster } = client;
      await client.redis('us-1', 'HSET a 1');
      await cluster.time.sleep(100);
      (cluster.member('us-1').disk as SimulatedServer).failOver();
      // What the nodes forward to each other arrives only after the bootstrap.
      cluster.passes = (from, to, message) => {
        if (!carries(message, 'write') || isWhole(cluster.member(to))) return true;
        cluster.time.at(10, () =>
          cluster.simulated.network.send(from as NodeName, to as NodeName, encodeMessage(message)),
        );
        return false;
      };
      await client.twins('HSETNX b 2');
      expect(isJudged(client)).toBe(true);
    },
  }));
