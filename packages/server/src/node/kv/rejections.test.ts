import { describe, expect, it } from 'vitest';
import { onCluster, optionsOf, type TestCluster } from '../cluster.testing.ts';
import { type PutValue, RejectedError } from '../service/key-values.ts';
import type { RequestOptions } from '../service/request.ts';

const value: PutValue = { body: new TextEncoder().encode('told'), contentType: 'text/plain' };

/** The session of a client that learns why nothing was written. */
async function sessionOf(rejected: Promise<unknown>): Promise<string> {
  const error = await rejected.then(
    () => undefined,
    (thrown: unknown) => thrown,
  );
  if (!(error instanceof RejectedError)) throw new Error(`it was not refused: ${String(error)}`);
  return error.head.session;
}

/** A question from eu, which ap has not received, and its reply from us. */
async function askAndResponse(cluster: TestCluster, splitBatchResponse: string): Promise<void> {
  cluster.passes = (_from, to, message) => !(to === 'ap-1' && message.kind === 'replicationBatch');
  const question = await cluster.put('eu-1', 'question', 'asked', { level: 'session' });
  const { session } = question.head;
  const options = optionsOf({ level: 'session', isDefaultLevel: true, session });
  await cluster.node('us-1').service.keyValues.put(splitBatchResponse, 'answer', value, undefined, options);
  expect(await cluster.get('ap-1', 'question', { level: 'eventual' })).toEqual([]);
}

describe('a client whose write was rejected', () => {
  it.each([
    ['holds', 'us-1'],
    ['passes on', 'sa-1'],
  ])('has read the key, and sees what its writer had seen, through a node that %s it', (_what, node) =>
    onCluster({ us: 1, eu: 1, ap: 1, sa: 1 }, async (cluster) => {
      const placement = { us: 1, eu: 1, ap: 1 };
      await cluster.node('us-1').service.namespaces.put('loose', { placement }, optionsOf());
      await cluster.node('us-1').service.namespaces.put('exact', { mode: 'strong', placement }, optionsOf());
      await cluster.settle();
      const options = (more: Partial<RequestOptions> = {}) =>
        optionsOf({ level: 'session', isDefaultLevel: true, ...more });
      const other = options({ conditions: { ifMatch: '"v99.1"' } });
      const rejections: readonly (readonly [string, () => Promise<unknown>])[] = [
        ['loose', () => cluster.node(node).service.keyValues.create('loose', 'answer', value, undefined, options())],
        ['exact', () => cluster.node(node).service.keyValues.create('exact', 'answer', value, undefined, options())],
        ['exact', () => cluster.node(node).service.keyValues.put('exact', 'answer', value, undefined, other)],
        ['exact', () => cluster.node(node).service.keyValues.delete('exact', 'answer', undefined, other)],
      ];
      await askAndResponse(cluster, 'loose');
      await askAndResponse(cluster, 'exact');
      for (const [, reject] of rejections) {
        const session = await sessionOf(reject());
        expect(await cluster.get('ap-1', 'question', { level: 'session', session })).toEqual(['asked']);
      }
    }),
  );
});
