import { DESCRIBE_SINCE } from '@meridian/core/protocol/protocol';
import { expect, it } from 'vitest';
import { onCluster, optionsOf } from '../cluster.testing.ts';

it('inspects the replica on a node that is too old to describe it', () =>
  onCluster(
    { us: 1, eu: 1 },
    async (cluster) => {
      await cluster.put('us-1', 'k', 'v', { level: 'quorum' });
      const { replicas } = await cluster.node('us-1').service.inspection.inspect('default', 'k', optionsOf());
      expect(replicas.map(({ problem }) => problem)).toEqual([null, null]);
      expect(replicas[0]?.copy?.values).toHaveLength(1);
      expect(replicas[1]?.copy).toEqual(replicas[0]?.copy);
    },
    (cluster) => {
      cluster.member('eu-1').protocol = DESCRIBE_SINCE - 1;
    },
  ));
