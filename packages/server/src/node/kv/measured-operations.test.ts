import { describe, expect, it } from 'vitest';
import type { Meter } from '../../ports/meter.ts';
import { codeOf, onCluster, optionsOf, type TestCluster } from '../cluster.testing.ts';
import type { PutValue } from '../service/key-values.ts';
import type { RequestOptions } from '../service/request.ts';

const value: PutValue = { body: new TextEncoder().encode('value'), contentType: 'text/plain' };
const badSession = optionsOf({ session: 'not a token' });
const withCondition = optionsOf({ conditions: { ifMatch: '"1"' } });

/** Runs one operation on us-1, and gives its error and what the node measured. */
async function measured(operate: (cluster: TestCluster) => Promise<unknown>) {
  const operations: string[] = [];
  let code = '';
  const meter: Meter = {
    recordOperation: (kind, level, outcome) => void operations.push(`${kind} ${level} ${outcome}`),
  };
  await onCluster(
    { us: 1 },
    async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('strong', { mode: 'strong' }, optionsOf());
      operations.length = 0;
      code = await codeOf(operate(cluster));
    },
    (cluster) => {
      cluster.simulated.meter = meter;
    },
  );
  return { code, operations };
}

describe('an operation that is rejected before anything is read or written', () => {
  const put = (namespace: string, options: RequestOptions) => (cluster: TestCluster) =>
    cluster.node('us-1').service.keyValues.put(namespace, 'key', value, undefined, options);

  it.each([
    ['a put with a bad session token', put('default', badSession), 'put eventual INVALID_SESSION'],
    ['a put with a condition', put('default', withCondition), 'put eventual CONDITION_NEEDS_STRONG_NAMESPACE'],
    ['a put in an unknown namespace', put('none', optionsOf()), 'put eventual NAMESPACE_NOT_FOUND'],
    ['a strong put with a bad session token', put('strong', badSession), 'put strong INVALID_SESSION'],
    [
      'a get with a bad session token',
      async (cluster: TestCluster) => cluster.node('us-1').service.keyValues.get('default', 'key', badSession),
      'get eventual INVALID_SESSION',
    ],
  ])('is measured once: %s', async (_what, operate, expected) => {
    const { code, operations } = await measured(operate);
    expect(operations).toEqual([expected]);
    expect(expected).toContain(code);
  });
});
