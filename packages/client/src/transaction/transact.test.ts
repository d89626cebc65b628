import { expect, it } from 'vitest';
import { applied, failedAt, found, lost, type Reply, refused, scripted } from './scripted-nodes.testing.ts';

const TWO_NODES = { endpoints: ['http://a', 'http://b'] };

it('sends operations with their conditions, and texts as they are', async () => {
  const { client, sent } = scripted([applied], { namespace: 'exact', consistency: 'session' });
  const response = await client.transact([
    { op: 'check', key: 'price', ifMatch: 'v7.1' },
    { op: 'put', key: 'order', value: 2n ** 64n, ifNoneMatch: '*', ttlSeconds: 5 },
    '{"op":"put","key":"n","value":1.0}',
  ]);
  expect(response).toMatchObject({ results: [{ status: 204 }, { status: 200 }, { status: 200 }], repeated: false });
  expect(sent[0]).toMatchObject({
    path: '/namespaces/exact/transaction',
    text: '{"operations":[{"op":"check","key":"price","ifMatch":"v7.1"},{"op":"put","key":"order","ifNoneMatch":"*","value":18446744073709551616,"ttl":5},{"op":"put","key":"n","value":1.0}]}',
  });
});

it('makes a new idempotency key for each call that writes', async () => {
  const { client, sent } = scripted([applied, applied, applied, applied]);
  await client.transact([{ op: 'get', key: 'a' }]);
  await client.transact([{ op: 'delete', key: 'a' }], { idempotencyKey: 'mine' });
  for (let times = 0; times < 2; times++) await client.transact([{ op: 'delete', key: 'a' }]);
  const made = expect.stringMatching(/^[0-9a-f]{32}$/);
  expect(sent.map(({ idempotencyKey }) => idempotencyKey)).toEqual([null, 'mine', made, made]);
  expect(sent[2]?.idempotencyKey).not.toBe(sent[3]?.idempotencyKey);
});

it('sends the same request to the next node if the response is lost', async () => {
  const { client, sent } = scripted([lost, found({}, { repeated: true })], TWO_NODES);
  expect(await client.transact([{ op: 'increment', key: 'a' }])).toMatchObject({ repeated: true });
  expect(sent[1]).toEqual({ ...sent[0], host: sent[0]?.host === 'a' ? 'b' : 'a' });
});

it("calls the outcome unknown after a proxy's 503, because the proxy may have forwarded the request", async () => {
  const { client, sent } = scripted([() => new Response('upstream reset', { status: 503 })]);
  const error = await client.transact([{ op: 'increment', key: 'a' }]).catch((thrown) => thrown);
  expect(error).toMatchObject({ code: 'OUTCOME_UNKNOWN', figures: { idempotencyKey: sent[0]?.idempotencyKey } });
});

it('sends the same request to its only endpoint again if the response is lost', async () => {
  const { client, sent } = scripted([lost, found({}, { repeated: true })]);
  expect(await client.transact([{ op: 'increment', key: 'a' }])).toMatchObject({ repeated: true });
  expect(sent[1]).toEqual(sent[0]);
});

it.each([
  ['no response', lost],
  ['OUTCOME_UNKNOWN', refused(504, 'OUTCOME_UNKNOWN')],
  ['INTERNAL', refused(500, 'INTERNAL')],
  ["a proxy's 502", () => new Response('', { status: 502 })],
])('names its idempotency key after %s', async (_name, reply) => {
  for (const nodes of [{}, TWO_NODES]) {
    const { client, sent } = scripted([reply, failedAt(0)], nodes);
    const error = await client.transact([{ op: 'increment', key: 'a' }]).catch((thrown) => thrown);
    expect([sent.length, error.idempotencyKey]).toEqual([2, sent[0]?.idempotencyKey]);
  }
});

it('names the idempotency key that it has made if it is aborted on its way', async () => {
  const abortedCall = (options: object) => {
    const stop = new AbortController();
    const aborting: Reply = (...given) => {
      stop.abort('enough');
      return lost(...given);
    };
    const { client, sent } = scripted([aborting]);
    const call = () => client.transact([{ op: 'increment', key: 'a' }], { ...options, signal: stop.signal });
    return { call, sent };
  };
  const { call, sent } = abortedCall({});
  const error = await call().catch((thrown) => thrown);
  expect(error).toMatchObject({ code: 'OUTCOME_UNKNOWN', cause: 'enough', idempotencyKey: sent[0]?.idempotencyKey });
  await expect(call()).rejects.toBe('enough');
  await expect(abortedCall({ idempotencyKey: 'mine' }).call()).rejects.toBe('enough');
});

it('names the operation that has failed, unless another node may have applied it', async () => {
  const operations = [{ op: 'increment', key: 'stock', increment: -1, min: 0 }] as const;
  await expect(scripted([failedAt(0, 'out-of-bounds')]).client.transact(operations)).rejects.toMatchObject({
    code: 'CONDITION_FAILED',
    failed: { index: 0, key: 'stock', reason: 'out-of-bounds' },
  });
  await expect(scripted([lost, failedAt(0)], TWO_NODES).client.transact(operations)).rejects.toMatchObject({
    wasSent: true,
  });
});

it.each([[{ op: 'delete', key: 'a', ifMatch: undefined }], [null], ['{"op":'], ['{"op":"get"},{"op":"delete"}']])(
  'rejects %j before it is sent',
  async (operation) => {
    const { client, sent } = scripted([]);
    await expect(client.transact([operation as never])).rejects.toMatchObject({ code: 'INVALID_PARAMETER' });
    expect(sent).toEqual([]);
  },
);
