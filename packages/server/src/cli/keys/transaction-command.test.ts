import { describe, expect, it } from 'vitest';
import { type CommandOptions, runCommand } from '../command-line.testing.ts';
import { ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest();

const transaction = (stdin: CommandOptions['stdin'] & {}, ...args: readonly string[]) =>
  runCommand(['transaction', ...args], { stdin, env: { MERIDIAN_ENDPOINT: node.endpoint } });
const resultWith = (status: number, body: object | string): void => {
  node.intercept = () => ({ status, raw: Buffer.from(typeof body === 'string' ? body : JSON.stringify(body)) });
};

const PUT = '{"op":"put","key":"a","value":{"b":1.0,"7":12345678901234567891}}';
const GET = '{"op":"get","key":"a"}';

describe('the input of meridian transaction', () => {
  it.each([
    ['lines', `${PUT}\n${GET}\n`],
    ['an array', `[\n  ${PUT},\n  ${GET}\n]`],
    ['the body of a request', `{ "forUpdate": false, "operations": [${PUT}, ${GET}] }`],
    ['a file of Windows', `\ufeff${PUT}\r\n\r\n${GET}\r\n`],
    ['UTF-16', Buffer.from(`\ufeff[${PUT},${GET}]`, 'utf16le')],
  ])('may be %s, and is sent with its exact text', async (_form, input) => {
    resultWith(200, { results: [{ status: 201 }, { status: 404 }] });
    expect(await transaction(input, '--idempotency-key', 'order 8')).toMatchObject({ code: 0, err: '' });
    expect(node.requests).toMatchObject([
      { path: '/transaction', body: `{"operations":[${PUT},${GET}]}`, headers: { 'idempotency-key': 'order 8' } },
    ]);
  });

  it.each([
    ['', 'found none'],
    ['{"operations":[]}', 'found none'],
    [`[${PUT},\n${GET}`, 'line 2: the JSON is cut off'],
    [`${PUT}\nget a`, 'line 2: expected a valid JSON object'],
    [`{"operations":\n[${PUT},\n{"key":"a"}]}`, 'line 3: an operation needs'],
    [`{"operations":[${PUT}],"dryRun":true}`, 'unknown field "dryRun"'],
    ['{"operations":{}}', 'expected an array'],
    [Buffer.from('{"op":"get","key":"ä"}', 'latin1'), 'UTF-8'],
  ])('is rejected as a whole: %s', async (input, problem) => {
    expect(await transaction(input)).toEqual({ code: 2, out: '', err: expect.stringContaining(problem) });
    expect(node.requests).toEqual([]);
  });

  it('is not awaited from a terminal, and a missing file is named', async () => {
    expect(await runCommand(['transaction'], { isInteractive: true })).toMatchObject({ code: 2 });
    expect((await transaction('', 'gone.json')).err).toBe('meridian: gone.json: there is no such file\n');
  });
});

describe('the output of meridian transaction', () => {
  const results = '[{"status":200,"etag":"v1.1","value":[1.0,"\u009b"]},{"status":404}]';
  const reads = `${GET}{"op":"get","key":"b\\u001b"}`;

  it('has the digits of numbers, and no control characters', async () => {
    resultWith(200, `{"results":${results}}`);
    expect((await transaction(reads)).out.split('\n')).toEqual([
      'OPERATION  KEY        TAG   RESULT',
      'get        a          v1.1  [1.0,"\\u009b"]',
      'get        "b\\u001b"  -     (no value)',
      '',
    ]);
    expect((await transaction(reads, '--json')).out).toBe(
      `{"results":${results.replace('\u009b', '\\u009b')},"repeated":false}\n`,
    );
  });

  it.each([
    ['exists', 4, 'the key has a value, but was required not to exist'],
    ['wrong-type', 1, "the key's value has the wrong type for this operation"],
  ])('names the operation that failed with %s', async (reason, code, why) => {
    const failed = { index: 1, key: 'a', reason };
    resultWith(412, { code: 'CONDITION_FAILED', failed });
    expect(await transaction(`${GET}\n\n${PUT}`)).toEqual({
      code,
      out: '',
      err: `meridian: Operation 2 failed, put a in line 3: ${why}. Nothing was written. (CONDITION_FAILED)\n`,
    });
    expect(JSON.parse((await transaction(GET + PUT, '--json')).err)).toMatchObject({ failed, exitCode: code });
  });

  it('names the idempotency key if the outcome is unknown', async () => {
    resultWith(504, { code: 'OUTCOME_UNKNOWN', detail: 'The time ran out.' });
    const { code, err } = await transaction(PUT);
    expect(code).toBe(1);
    expect(err).toContain(`--idempotency-key ${String(node.requests[0]?.headers['idempotency-key'])}\n`);
  });
});

it('a transaction says what each operation did, and that a repeat has changed nothing', async () => {
  await node.putNamespace('exact', { mode: 'strong' });
  const send = () =>
    transaction(`${PUT}${PUT}{"op":"delete","key":"a"}`, '--namespace', 'exact', '--idempotency-key', 'once');
  expect(await send()).toMatchObject({ out: expect.stringMatching(/created\n.*changed\n.*deleted\n$/), err: '' });
  expect((await send()).err).toContain('was already applied');
});

it('a transaction passes on forUpdate', async () => {
  await transaction(`{"forUpdate":true,"operations":[${GET}]}`);
  expect(node.requests[0]?.body).toContain('"forUpdate":true');
});

it('a transaction shows checks, bytes and values that were not kept', async () => {
  const bytes = { status: 200, value: 'AA==', encoding: 'base64', contentType: 'image/png' };
  resultWith(200, { results: [{ status: 200 }, bytes, { status: 410 }] });
  expect((await transaction(`{"op":"check","key":"a"}${GET}${GET}`)).out).toMatch(
    /holds\n.*<1 B of image\/png>\n.*too large/,
  );
});

it.each([
  [GET, 504, 'OUTCOME_UNKNOWN'],
  [PUT, 403, 'FORBIDDEN'],
  [PUT, 409, 'UPGRADE_NOT_READY'],
])('the transaction %s is neither in doubt nor a conflict after %i %s', async (input, status, code) => {
  resultWith(status, { code, detail: 'No.' });
  expect(await transaction(input, '--idempotency-key', 'a')).toMatchObject({
    code: 1,
    err: `meridian: No. (${code})\n`,
  });
});
