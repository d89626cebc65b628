import { MeridianClient } from '@meridian/client/client';
import { describe, expect, it } from 'vitest';
import { runCommand } from '../command-line.testing.ts';
import { ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest();
const meridian = (args: readonly string[], stdin?: string, env: object = {}) =>
  runCommand(args, { env: { MERIDIAN_ENDPOINT: node.endpoint, ...env }, ...(stdin === undefined ? {} : { stdin }) });

const [PAST, LATER] = ['1970-01-01T00:00:01.000Z', '2200-01-31T12:00:00.123Z'];

async function endsIn(namespace: string): Promise<Record<string, unknown>> {
  const { items } = await new MeridianClient({ endpoint: node.endpoint, namespace }).listPage({});
  return Object.fromEntries(items.map(({ key, expiresAt }) => [key, expiresAt]));
}

describe.each(['eventual', 'strong'] as const)('an import into a namespace of mode %s with a default TTL', (mode) => {
  const importing = async (rows: string, ...flags: readonly string[]) => {
    await node.putNamespace('new', { mode, defaultTtlSeconds: 3_600 });
    return meridian(['import', '--namespace', 'new', ...flags], rows);
  };

  it.each([[[]], [['--key', 'key']], [['--value', 'value']]])(
    'keeps the ends of an export, with the flags %j',
    async (flags) => {
      const client = new MeridianClient({ endpoint: node.endpoint });
      await client.put('account', 1);
      await client.put('code', 2, { expiresAt: LATER });
      expect((await importing((await meridian(['export'])).out, ...flags)).code).toBe(0);
      expect(await endsIn('new')).toEqual({ account: null, code: LATER });
    },
  );

  it.each([
    [
      'JSON',
      [PAST, LATER, null].map((expiresAt, at) => JSON.stringify({ key: `k${at}`, value: 1, expiresAt })).join('\n'),
    ],
    [
      'text',
      [PAST, LATER, null]
        .map((expiresAt, at) => JSON.stringify({ key: `k${at}`, value: 'a', contentType: 'text/plain', expiresAt }))
        .join('\n'),
    ],
    ['CSV', `key,value,ExpiresAt\nk0,a,${PAST}\nk1,a, ${LATER}\nk2,a,null\n`],
  ])('leaves out and counts rows of %s whose time has passed', async (_format, rows) => {
    const { code, out } = await importing(rows, '--json', '--prefix', 'p:');
    expect([code, JSON.parse(out)]).toMatchObject([0, { written: 2, expired: 1, failed: 0 }]);
    expect(await endsIn('new')).toEqual({ 'p:k1': LATER, 'p:k2': null });
  });
});

it('keeps the exact text of a value that ends', async () => {
  await meridian(['import'], `{"key":"a","value":{"2":1.0, "1":2},"expiresAt":"${LATER}"}`);
  expect((await meridian(['export'])).out).toBe(`{"key":"a","value":{"2":1.0, "1":2},"expiresAt":"${LATER}"}\n`);
});

it.each(['2200-01-31 12:00:00.123Z', '2200-01-31 13:00:00.123+01', '2200-01-31T06:30:00.123-0530'])(
  'reads the time %s',
  async (expiresAt) => {
    await meridian(['import'], `key,value,expiresAt\ncsv,1,${expiresAt}\n`);
    await meridian(['import'], JSON.stringify({ key: 'json', value: 1, expiresAt }));
    expect(await endsIn('default')).toEqual({ csv: LATER, json: LATER });
  },
);

it('tells a time that has passed from one that cannot be read', async () => {
  const { code, err } = await meridian(['import'], `key,value,expiresAt\na,1,${PAST}\nb,1,2200-01-31 12:00\n`);
  expect([code, err]).toEqual([
    1,
    expect.stringMatching(/line 3: "expiresAt" must be.*1 left out as expired, 1 failed/s),
  ]);
});

it('says that an export is no snapshot', async () => {
  expect((await meridian(['export'])).err).toContain('not a snapshot');
});
