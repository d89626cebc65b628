import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MeridianClient } from '@meridian/client/client';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { runCommand } from '../command-line.testing.ts';
import { ServedNode } from '../served-node.testing.ts';
import { sendChunk } from './send-chunk.ts';

const node = ServedNode.forEachTest();
let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'meridian-interrupted-'));
});
afterEach(() => {
  rmSync(directory, { recursive: true });
});

const meridian = (...args: readonly string[]) =>
  runCommand(args, { folder: directory, env: { MERIDIAN_ENDPOINT: node.endpoint } });
const ROWS = Array.from({ length: 2_200 }, (_, at) => `{"id":"k${at}","value":${at}}\n`).join('');
const limited = (retryAfterSeconds: number) => ({
  status: 429,
  // The client itself waits for a short time only.
  headers: { 'retry-after': '3600' },
  body: { code: 'RATE_LIMITED', detail: 'Too many.', perSecond: 200, retryAfterSeconds },
});
const isBatch = (url: URL) => url.pathname.endsWith('/batch');

describe('an import under a limit on requests', () => {
  it('goes on at the pace of the limit, and says so once', { tags: 'ci' }, async () => {
    writeFileSync(join(directory, 'in.ndjson'), ROWS);
    let calls = 0;
    node.intercept = (_method, url) => (isBatch(url) && ++calls % 12 > 0 ? limited(0.001) : undefined);
    const { code, err } = await meridian('import', 'in.ndjson', '--key', 'id', '--value', 'value');
    expect({ code, written: (await node.values()).size }).toEqual({ code: 0, written: 2_200 });
    expect(err.split('\n')).toEqual([
      "The node's rate limit allows 200 rows per second. The import continues at this pace.",
      expect.stringMatching(/^imported 2,200 rows/),
      '',
    ]);
  });

  it('writes the rows beside one that makes the node reject its whole batch', { tags: 'ci' }, async () => {
    writeFileSync(join(directory, 'in.ndjson'), ROWS.replace('"value":7}', '"value":"poison"}'));
    let calls = 0;
    node.intercept = (_method, url, body) => {
      if (!isBatch(url)) return undefined;
      if (body.includes('poison')) return { status: 400, body: { code: 'INVALID_BODY', detail: 'no' } };
      // Each batch that is let through uses up the limit.
      return ++calls % 2 === 0 ? limited(0.001) : undefined;
    };
    const { code, err } = await meridian('import', 'in.ndjson', '--key', 'id', '--value', 'value');
    expect({ code, written: (await node.values()).size }).toEqual({ code: 1, written: 2_199 });
    expect(err).toContain('line 8: no (INVALID_BODY)');
  });

  it('waits as long as the node says, and gives up if others use up the limit', async () => {
    const pauses: number[] = [];
    const sending = {
      written: 0,
      replaced: 0,
      expired: 0,
      inFlightMax: 4,
      onRateLimited: () => {},
      pause: async (ms: number) => {
        pauses.push(ms);
        if (pauses.length === 2) sending.written += 500;
      },
    };
    node.intercept = () => limited(400);
    const client = new MeridianClient({ endpoint: node.endpoint });
    const row = { line: 1, key: 'a', operation: '{"op":"put","key":"a","value":1}' };
    await expect(sendChunk(client, [row], sending)).rejects.toMatchObject({ code: 'RATE_LIMITED' });
    // Rows of another chunk were written during the second pause, so it waited longer.
    expect(pauses).toEqual(Array(4).fill(400_000));
    expect(sending.inFlightMax).toBe(1);
  });
});

describe('an import that has to stop', () => {
  const stopsAtThird = () => {
    let calls = 0;
    node.intercept = (_method, url) =>
      isBatch(url) && ++calls > 2
        ? { status: 401, body: { code: 'UNAUTHENTICATED', detail: 'It expired.' } }
        : undefined;
  };

  it.each([
    ['the file of --errors', ['--errors', 'later.ndjson'], 'later.ndjson'],
    ['a new file', [], 'in.ndjson.failed'],
  ])('leaves the other rows in %s, which import reads', { tags: 'ci' }, async (_name, flags, name) => {
    writeFileSync(join(directory, 'in.ndjson'), ROWS);
    const how = ['--key', 'id', '--value', 'value', '--prefix', 'p:'];
    stopsAtThird();
    const { code, err, out } = await meridian('import', 'in.ndjson', ...how, ...flags, '--json');
    expect(code).toBe(1);
    const lines = err.trimEnd().split('\n');
    expect(lines.map((line) => JSON.parse(line) as object)).toEqual([
      {
        note: expect.stringContaining(
          `go to ${name}: import it to continue, with meridian import ${name} --endpoint ${node.endpoint} --prefix p: --key id --value value`,
        ),
      },
      expect.objectContaining({ code: 'UNAUTHENTICATED' }),
    ]);
    expect(JSON.parse(out)).toMatchObject({ written: 1_000, failed: 1_200, failedFile: name });
    // It takes no request for each row to see that none can be written.
    expect(node.requests.length).toBeLessThan(10);
    node.intercept = () => undefined;
    // The same flags as before do no harm.
    expect(await meridian('import', name, ...how)).toMatchObject({
      code: 0,
      err: expect.stringContaining('1,200 rows'),
    });
    expect((await node.values()).size).toBe(2_200);
    expect((await node.values()).get('p:k2199')?.bytes.toString()).toBe('2199');
  });

  it('replaces no earlier file, and lets nobody else read a new one', async () => {
    writeFileSync(join(directory, 'in.ndjson'), ROWS.replaceAll('"id"', '"key"'));
    writeFileSync(join(directory, 'in.ndjson.failed'), 'from before');
    stopsAtThird();
    await meridian('import', 'in.ndjson');
    expect(readFileSync(join(directory, 'in.ndjson.failed'), 'utf8')).toBe('from before');
    expect(statSync(join(directory, 'in.ndjson.failed-2')).mode & 0o777).toBe(0o600);
  });

  it('makes no file if nothing was written', async () => {
    writeFileSync(join(directory, 'in.ndjson'), ROWS.replaceAll('"id"', '"key"'));
    node.intercept = () => ({ status: 401, body: { code: 'UNAUTHENTICATED', detail: 'No.' } });
    expect((await meridian('import', 'in.ndjson')).code).toBe(1);
    expect(readdirSync(directory)).toEqual(['in.ndjson']);
  });

  it('reads a failed row that it could not read before as it was', async () => {
    writeFileSync(join(directory, 'in.csv'), 'key,value,ttl\na,1,soon\n');
    await meridian('import', 'in.csv', '--errors', 'bad.ndjson');
    const { code, err } = await meridian('import', 'bad.ndjson');
    expect({ code, err }).toEqual({ code: 1, err: expect.stringContaining('The "ttl" must be') });
  });
});

it('an import that stops keeps every row that it has not written, for the command that it names', async () => {
  // Each row is too large to share a batch.
  const padding = ' '.repeat(600_000);
  writeFileSync(join(directory, 'in'), [1, 2, 3, 4, 5].map((n) => `{"key":"k${n}","value":${n}${padding}}\n`).join(''));
  node.intercept = (_method, _url, body) =>
    !body.includes('"value":1') ? { status: 401, body: { code: 'UNAUTHENTICATED' } } : undefined;
  const { out, err } = await meridian('import', 'in', '--prefix', 'p:', '--errors', 'rest', '--json');
  expect(JSON.parse(out)).toMatchObject({ written: 1, failed: 4, failedFile: 'rest' });
  expect(err).toContain(`meridian import rest --endpoint ${node.endpoint} --prefix p: --in-flight 4"`);
  node.intercept = () => undefined;
  await meridian('import', 'rest', '--prefix', 'p:');
  expect((await node.values()).get('p:k5')?.bytes.toString().trim()).toBe('5');
});

it('an import says only once that a limit slows it down', async () => {
  node.intercept = () => (node.requests.length <= 2 ? limited(0.001) : undefined);
  const { err } = await node.run('import', { stdin: '{"key":"a","value":1}' });
  expect(err).toMatch(/^The node's rate limit allows 200 rows per second.*\nimported 1 row/);
});

it.each([
  ['', /^(line .*\n){5}Further failed rows.*\nimported.*6 failed\n$/],
  ['--errors bad', /^(line .*\n){5}imported.*6 failed \(see bad\)\n$/],
])('an import with "%s" prints five failures, and says how to see the others', async (flags, printed) => {
  const stdin = `{"key":"a","value":1}\n${'{"key":"b"}\n'.repeat(6)}`;
  expect((await node.run(`import ${flags}`, { stdin, folder: directory })).err).toMatch(printed);
});
