// A client reads two siblings, of which one includes an increment, and replaces the other at a store that lacks the first.

import { ok } from 'node:assert';
import { optionsOf, THREE_REGIONS } from '../../../packages/server/src/node/cluster.testing.ts';
import { KEY, playExample, type Script } from '../workloads/mixed/script.ts';
import { isolate } from './staging.testing.ts';

export function incrementShowsUntilItsSiblingArrives(): Promise<void> {
  const steps = async (client: Script): Promise<void> => {
    const { cluster, namespace } = client;
    await client.put('us-1', { by: 'nobody' });
    const before = await client.read('us-1');
    await client.increment('us-1', { visits: 1 });
    await client.heal();
    client.split();
    await client.put('eu-1', { by: 'eu', visits: 1 }, (await client.read('eu-1')).all);
    await client.put('us-1', { by: 'us' }, before.all);
    await client.merge('us-1', { paid: 1 });
    await cluster.time.sleep(500);
    const { winner } = await client.read('ap-1');
    isolate(cluster, 'us-1');
    await client.put('us-1', { by: 'us again', paid: 1 }, winner);
    await client.read('us-1');
    const { values } = await cluster.node('us-1').service.keyValues.get(namespace.name, KEY, optionsOf());
    ok(
      values.some(({ body }) => Buffer.from(body).includes('"visits":1')),
      'the increment shows nowhere',
    );
  };
  return playExample({ regions: THREE_REGIONS, steps });
}
