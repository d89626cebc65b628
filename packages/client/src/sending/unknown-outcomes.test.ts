import { expect, it } from 'vitest';
import type { WriteOptions } from '../api/options.ts';
import { MeridianClient } from '../client.ts';

type Reply = () => Response;

const done: Reply = () => Response.json({ value: 1 }, { headers: { 'meridian-region': 'us-east' } });
const ofProxy: Reply = () => new Response('upstream reset', { status: 503 });
const rejected =
  (status: number, code: string): Reply =>
  () =>
    Response.json({ code }, { status });
const failed =
  (code: string): Reply =>
  () => {
    throw Object.assign(new Error(code), { code });
  };

function answering(...replies: readonly Reply[]) {
  const keys: (string | null)[] = [];
  const fetch: typeof globalThis.fetch = async (url, init) =>
    (url as string).includes('/result-of/')
      ? rejected(404, 'ROUTE_NOT_FOUND')()
      : (replies[keys.push(new Headers(init?.headers).get('idempotency-key')) - 1] as Reply)();
  return { client: new MeridianClient({ endpoint: 'http://a', fetch }), keys };
}

const WRITES: readonly ((
  client: MeridianClient,
  options?: Pick<WriteOptions, 'idempotencyKey'>,
) => Promise<unknown>)[] = [
  (client, options) => client.put('k', 1, options),
  (client, options) => client.create('k', 1, options),
  (client, options) => client.delete('k', options),
  (client, options) => client.increment('k', 1, options),
  (client, options) => client.merge('k', {}, options),
  (client, options) => client.touch('k', 1, options),
];

it.each([
  ['a broken connection', failed('ECONNRESET')],
  ['OUTCOME_UNKNOWN', rejected(504, 'OUTCOME_UNKNOWN')],
  ["a proxy's 503", ofProxy],
])('after %s, a write is sent again only with an idempotency key, which its error names', async (_what, lost) => {
  for (const write of WRITES) {
    const [finished, unfinished, plain] = [
      answering(lost, done),
      answering(lost, rejected(409, 'KEY_EXISTS')),
      answering(lost),
    ];
    await write(finished.client, { idempotencyKey: 'mine' });
    await expect(write(unfinished.client, { idempotencyKey: 'mine' })).rejects.toMatchObject({
      idempotencyKey: 'mine',
    });
    await expect(write(plain.client)).rejects.toSatisfy(({ retry, wasSent }) => retry === 'check' || wasSent);
    expect([finished.keys, plain.keys]).toEqual([['mine', 'mine'], [null]]);
  }
});

it("advises to check after a proxy's 503 only if the call writes", async () => {
  await expect(answering(ofProxy).client.batch([{ op: 'delete', key: 'k' }])).rejects.toMatchObject({ retry: 'check' });
  await expect(answering(ofProxy).client.batch([{ op: 'get', key: 'k' }])).rejects.toMatchObject({ retry: 'later' });
});

it.each([failed('ECONNREFUSED'), rejected(503, 'QUORUM_UNAVAILABLE')])(
  'leaves no doubt if nothing was done',
  async (reply) => {
    const { client, keys } = answering(reply);
    const error = await client.put('k', 1, { idempotencyKey: 'mine' }).catch((thrown) => thrown);
    expect([error.idempotencyKey, keys]).toEqual([undefined, ['mine']]);
  },
);

it('stays in doubt if the second try reaches no node', async () => {
  const { client } = answering(failed('ECONNRESET'), failed('ECONNREFUSED'));
  await expect(client.put('k', 1, { idempotencyKey: 'mine' })).rejects.toMatchObject({ wasSent: true });
});
