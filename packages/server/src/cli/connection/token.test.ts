import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { runCommand } from '../command-line.testing.ts';
import { ServedNode } from '../served-node.testing.ts';

const TOKEN = 'mrd_aGVsbG8';

const node = ServedNode.forEachTest();
let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'meridian-token-'));
});
afterEach(() => {
  rmSync(directory, { recursive: true });
});

const meridian = (args: readonly string[], env: Readonly<Record<string, string>> = {}) =>
  runCommand(args, { folder: directory, env: { MERIDIAN_ENDPOINT: node.endpoint, ...env } });
const write = (content: string | Uint8Array) => writeFileSync(join(directory, 'my.token'), content, { mode: 0o600 });
const sent = () => node.requests.at(-1)?.headers.authorization;

describe('the token of client commands', () => {
  it.each(['list', 'status', 'namespace list', 'wan status', 'upgrade finish', 'export'])(
    'is sent by %s',
    async (command) => {
      write(`${TOKEN}\n`);
      await meridian([...command.split(' '), '--token-file', 'my.token']);
      expect(node.requests.length).toBeGreaterThan(0);
      expect(new Set(node.requests.map(({ headers }) => headers.authorization))).toEqual(new Set([`Bearer ${TOKEN}`]));
    },
  );

  it('comes from the flag, else from MERIDIAN_TOKEN, else from meridian.yaml', async () => {
    write(TOKEN);
    await meridian(['list']);
    expect(sent()).toBe(undefined);
    writeFileSync(join(directory, 'meridian.yaml'), 'token-file: my.token');
    await meridian(['list']);
    expect(sent()).toBe(`Bearer ${TOKEN}`);
    const env = { MERIDIAN_TOKEN: 'mrd_variable' };
    await meridian(['list'], env);
    expect(sent()).toBe('Bearer mrd_variable');
    await meridian(['list', '--token-file', 'my.token'], env);
    expect(sent()).toBe(`Bearer ${TOKEN}`);
  });

  it.each([
    ['line ends of Windows', Buffer.from(`\r\n${TOKEN}  \r\n`)],
    ['a byte order mark', Buffer.from(`\ufeff${TOKEN}\n`)],
    ['UTF-16 from PowerShell', Buffer.from(`\ufeff${TOKEN}\r\n`, 'utf16le')],
    ['UTF-16 in the other order', Buffer.from(`\ufeff${TOKEN}\n`, 'utf16le').swap16()],
  ])('is read from a file with %s', async (_, content) => {
    write(content);
    expect(await meridian(['list', '--token-file', 'my.token'])).toEqual({ code: 0, out: '', err: '' });
    expect(sent()).toBe(`Bearer ${TOKEN}`);
  });

  it.each(['', `${TOKEN}\n${TOKEN}`, `token: ${TOKEN}`, `${TOKEN}ü`])(
    'is rejected without showing it if the file has %j',
    async (content) => {
      write(content);
      const { code, err } = await meridian(['list', '--token-file', 'my.token']);
      expect([code, err]).toEqual([
        2,
        `meridian: ${directory}/my.token: expected a file with one token, and nothing else\n`,
      ]);
      const variable = await meridian(['list'], { MERIDIAN_TOKEN: content || '"' });
      expect(variable).toMatchObject({ code: 2, err: expect.not.stringContaining(TOKEN) });
      expect(node.requests).toEqual([]);
    },
  );

  it('causes one warning if others can read its file', async () => {
    write(TOKEN);
    chmodSync(join(directory, 'my.token'), 0o644);
    const warning = `${directory}/my.token can be read by others on this machine: chmod 600 it`;
    expect(await meridian(['wan', 'status', '--token-file', 'my.token'])).toMatchObject({ err: `${warning}\n` });
    const { err } = await meridian(['list', '--json', '--token-file', 'my.token']);
    expect(JSON.parse(err)).toEqual({ warning });
  });

  it('is asked for if the node needs one', async () => {
    node.intercept = () => ({ status: 401, body: { code: 'UNAUTHENTICATED', detail: 'A valid token is needed.' } });
    expect(await meridian(['get', 'k'])).toEqual({
      code: 1,
      out: '',
      err: 'meridian: A valid token is needed. (UNAUTHENTICATED) Name the file of a valid token with --token-file.\n',
    });
  });
});
