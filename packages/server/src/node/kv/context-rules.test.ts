import { PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import { expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, type TestCluster } from '../cluster.testing.ts';

/** The outcomes of a put with an outdated context, and of one that leaves its expiry open. */
async function outcomes(cluster: TestCluster, key: string): Promise<readonly string[]> {
  const { head } = await cluster.put('us-1', key, 'first');
  await cluster.put('us-1', key, 'second');
  const outdated = await codeOf(cluster.put('us-1', key, 'third', { context: head.context }));
  const value = { body: new Uint8Array(1), contentType: 'image/png', ttlSeconds: 60 };
  const expiring = await cluster.node('us-1').service.keyValues.put('default', key, value, undefined, optionsOf());
  return [outdated, await codeOf(cluster.put('us-1', key, 'fourth', { context: expiring.head.context }))];
}

it('applies the rules of contexts only once an upgrade is finished, so that all nodes give the same results', () =>
  onCluster(
    { us: 1, eu: 1 },
    async (cluster) => {
      expect(await outcomes(cluster, 'during')).toEqual(['no error', 'no error']);
      cluster.member('eu-1').protocol = PROTOCOL_VERSION;
      cluster.crash('eu-1');
      await cluster.start('eu-1');
      await cluster.settle();
      await cluster.node('us-1').service.upgrade.finish(optionsOf({ timeoutMs: 10_000 }));
      expect(await outcomes(cluster, 'after')).toEqual(['CONDITION_FAILED', 'INVALID_PARAMETER']);
    },
    (cluster) => {
      cluster.member('eu-1').protocol = PROTOCOL_VERSION_MIN;
    },
  ));
