import { beforeEach, expect, it } from 'vitest';
import { optionsOf } from '../node/cluster.testing.ts';
import { NO_TOKENS } from '../node/simulated-node.testing.ts';
import { runCommand } from './command-line.testing.ts';
import { formatLogLine } from './demo/log-line.ts';
import { ServedNode } from './served-node.testing.ts';

/** Sets the window's title, hides what follows, clears the screen with a C1 control, and overwrites the line. */
const HOSTILE = 'a\u001b]0;title\u0007\u001b[8m\u009b2J\u007f\rb';
const CONTROL = /[^\P{Cc}\n\t]/u;

const node = ServedNode.forEachTest({ accessRules: NO_TOKENS });
beforeEach(async () => {
  await node.put(HOSTILE, JSON.stringify(HOSTILE));
  await node.put('text', HOSTILE, 'text/plain');
  const grants = [{ verbs: ['read'] as const, namespace: '*', prefix: HOSTILE }];
  await node.simulated.service.access.putRole('carts', grants, optionsOf());
  node.intercept = (_method, { pathname }) =>
    pathname === '/kv/refused' ? { status: 403, body: { code: 'FORBIDDEN', detail: `Not ${HOSTILE}.` } } : undefined;
});

const meridian = (args: readonly string[], isTerminal = true, stdin = '') =>
  runCommand(args, { env: { MERIDIAN_ENDPOINT: node.endpoint }, isTerminal, isInteractive: isTerminal, stdin });

it.each([
  ['get', 'text'],
  ['get', HOSTILE],
  ['get', 'refused'],
  ['get', `${HOSTILE}-missing`],
  ['list', '--values'],
  ['export'],
  ['delete', HOSTILE],
  ['role', 'list'],
  [HOSTILE],
])('%j %j sends no control character to a terminal', async (...args) => {
  for (const more of [[], ['--json']]) {
    const { out, err } = await meridian([...args, ...more]);
    expect(out + err).toContain('title');
    expect(out + err).not.toMatch(CONTROL);
  }
});

it('an export on a terminal is still JSON with the same keys and values', async () => {
  const { out } = await meridian(['export', '--prefix', 'a']);
  expect(JSON.parse(out)).toEqual({ key: HOSTILE, value: HOSTILE, ttl: null });
});

it('a pipe gets the exact bytes of a value, but messages never have control characters', async () => {
  expect((await meridian(['get', 'text'], false)).out).toBe(HOSTILE);
  expect((await meridian(['export'], false)).out).toContain(`"value":${JSON.stringify(HOSTILE)}`);
  expect((await meridian(['get', 'refused'], false)).err).not.toMatch(CONTROL);
});

it('the colours of the command line reach the terminal', async () => {
  const env = { MERIDIAN_ENDPOINT: node.endpoint, FORCE_COLOR: '1' };
  const { out } = await runCommand(['list', 'text', '--values'], { env, isTerminal: true });
  expect(out).toContain('\u001b[36mtext\u001b[39m');
});

it("the demo shows no control character of a node's log", () => {
  for (const line of [JSON.stringify({ level: 'warn', msg: 'access refused', key: HOSTILE }), HOSTILE]) {
    const shown = formatLogLine('us-1', line, false, (_look, text) => text);
    expect(shown).toContain('title');
    expect(shown).not.toMatch(CONTROL);
  }
});
