import { describe, expect, it } from 'vitest';
import { NEAREST_HOLDER } from '../../../../../test/shapes/shapes.ts';
import { type CommandOptions, runCommand } from '../command-line.testing.ts';
import { ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest();

const meridian = (args: readonly string[], options: CommandOptions = {}) =>
  runCommand(args, { ...options, env: { MERIDIAN_ENDPOINT: node.endpoint, ...options.env } });
const bodies = () => node.requests.map(({ body }) => body);

it.each(['increment n', 'put n 1 --create'])('%s at the level strong needs a strong namespace', async (command) => {
  const args = [...command.split(' '), '--consistency', 'strong', '--json'];
  const { code, err } = await meridian(args);
  expect([code, JSON.parse(err)]).toMatchObject([1, { code: 'CONDITION_NEEDS_STRONG_NAMESPACE' }]);
  expect((await node.values()).size).toBe(0);
  await node.putNamespace('exact', { mode: 'strong' });
  expect(await meridian([...args, '--namespace', 'exact'])).toMatchObject({ code: 0, err: '' });
});

describe('meridian increment', () => {
  it('prints the sum with all digits, on a terminal and in a pipe', async () => {
    expect(await meridian(['increment', 'stock'])).toEqual({ code: 0, out: '1\n', err: '' });
    expect((await meridian(['increment', 'stock', '-3'], { isTerminal: true })).out).toBe('-2\n');
    expect((await meridian(['increment', 'stock', '9007199254740991'])).out).toBe('9007199254740989\n');
    expect((await meridian(['increment', 'stock', '+10', '--json'])).out).toBe(
      '{"key":"stock","value":9007199254740999}\n',
    );
  });

  it('passes on bounds, a TTL and an idempotency key', async () => {
    await meridian([
      'increment',
      'n',
      '-1',
      '--min',
      '-5',
      '--max',
      '9',
      '--ttl',
      '5m',
      '--idempotency-key',
      'order 7',
    ]);
    expect(bodies()).toEqual(['{"increment":-1,"min":-5,"max":9,"ttl":300}']);
    expect(node.requests[0]?.headers['idempotency-key']).toBe('order 7');
  });

  it.each([['1,5'], ['.'], [''], ['[1]'], ['one'], ['1', '--min', 'x'], ['-1e3']])(
    'rejects %j before it is sent',
    async (...args) => {
      const rejected = await meridian(['increment', 'n', ...args]);
      expect([rejected.code, rejected.out, node.requests]).toEqual([2, '', []]);
      expect(rejected.err).not.toBe('');
    },
  );

  it('ends with a code that says whether to try again', async () => {
    await node.putNamespace('exact', { mode: 'strong' });
    await node.put('text', '"one"');
    const beyondBounds = await meridian(['increment', 'n', '--max', '0', '--namespace', 'exact']);
    expect(beyondBounds).toMatchObject({ code: 4, err: expect.stringContaining('(CONDITION_FAILED)') });
    expect(await meridian(['increment', 'text'])).toMatchObject({
      code: 1,
      err: expect.stringContaining('(WRONG_TYPE)'),
    });
    node.intercept = () => ({ status: 405, body: { code: 'METHOD_NOT_ALLOWED', detail: 'No.' } });
    expect((await meridian(['increment', 'n'])).err).toContain('earlier version');
  });
});

describe('meridian touch and merge', () => {
  it('change a TTL', async () => {
    await meridian(['put', 's', '1']);
    expect(await meridian(['touch', 's', '--ttl', '1h'])).toEqual({ code: 0, out: '', err: '' });
    expect((await meridian(['touch', 's', '--forever'], { isTerminal: true })).out).toBe('never expires\n');
    expect(JSON.parse((await meridian(['touch', 's', '--ttl', 'null', '--json'])).out)).toMatchObject({
      key: 's',
      expiresAt: null,
      etag: node.requests.at(-1)?.answerHeaders?.etag?.slice(1, -1),
    });
    expect(bodies().slice(1)).toEqual(['{"ttl":3600}', '{"ttl":null}', '{"ttl":null}']);
    expect((await meridian(['touch', 'none', '--ttl', '60'])).code).toBe(3);
  });

  it('want exactly one TTL', async () => {
    for (const args of [[], ['--ttl', '60', '--forever'], ['--ttl', '0']])
      expect((await meridian(['touch', 's', ...args])).code).toBe(2);
    expect(node.requests).toEqual([]);
  });

  it('change fields, whose numbers keep their digits', async () => {
    await meridian(['put', 'cart', '{"a":1}']);
    const fields = '{"id":12345678901234567890,"x":1.0,"note":null}';
    expect((await meridian(['merge', 'cart', fields], { isTerminal: true })).out).toBe('changed\n');
    expect(bodies()[1]).toBe(`{"merge":${fields}}`);
    for (const json of ['[1]', '5', '1.0', '{a:1}', 'null'])
      expect((await meridian(['merge', 'cart', json])).code).toBe(2);
    expect(node.requests).toHaveLength(2);
    expect((await meridian(['get', 'cart'])).out).toBe('{"a":1,"id":12345678901234567890,"x":1.0}');
  });
});

it.each(['touch k --forever', 'merge k {"a":2}'])('%s keeps its condition, and prints a receipt', async (line) => {
  await node.putNamespace('exact', { mode: 'strong' });
  await node.run('put k {"a":1} --namespace exact');
  expect((await node.run(`${line} --namespace exact --if-match v9.1`)).code).toBe(4);
  expect((await node.run(`${line} --namespace exact --if-match * --receipt`)).err).toContain(
    `strong at ${NEAREST_HOLDER}`,
  );
});
