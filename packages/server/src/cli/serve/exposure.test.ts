import { expect, it } from 'vitest';
import { runCommand } from '../command-line.testing.ts';
import type { ServeOptions } from '../dependencies.ts';
import { clusterFileOf, directoryWith } from '../fixtures.testing.ts';

const CLOSED = `access: { tokens: [{ name: ops, sha256: ${'ab'.repeat(32)}, roles: [admin] }] }`;
const OPEN = 'access: { anonymous: [admin] }';

/** Returns the first host name that the node would accept, or its error. */
async function outcome(http: string, access: string, flags: readonly string[]): Promise<string> {
  const folder = directoryWith({
    'cluster.yaml': `${clusterFileOf(http)}${access}\n`,
    'cluster.secret': 'a'.repeat(16),
  });
  let accepted: string | undefined;
  const serve = ({ settings }: ServeOptions) => {
    accepted = settings.allowedHosts?.[0];
    return Promise.reject(new Error('not started'));
  };
  const { err } = await runCommand(['serve', ...flags], { folder, serve });
  return accepted ?? err;
}

it.each([
  ['us.example:8001', [], 'us.example:8001'],
  ['127.0.0.1:8001', ['--http-listen', '0.0.0.0:8002'], '0.0.0.0:8002'],
  ['127.0.0.1:8001', ['--redis-listen', '[::]:6379'], '[::]:6379'],
])('a node without access control does not start at %s with %j', async (http, flags, exposed) => {
  const error = await outcome(http, '', flags);
  for (const words of [exposed, 'meridian secret --token', OPEN]) expect(error).toContain(words);
});

it.each([
  ['127.0.0.1:8001', '', [], 'localhost'],
  ['localhost:8001', '', ['--peer-listen', '0.0.0.0:9001', '--redis-listen', 'off'], 'localhost'],
  ['us.example:8001', '', ['--http-listen', '[::1]:8001'], 'localhost'],
  ['127.0.0.1:8001', '', ['--allowed-hosts', 'db.example'], 'db.example'],
  ['127.0.0.1:8001', OPEN, [], 'localhost'],
  ['127.0.0.1:8001', 'access: { mode: log }', [], 'localhost'],
  ['127.0.0.1:8001', CLOSED, [], '*'],
  ['us.example:8001', OPEN, [], '*'],
  ['us.example:8001', CLOSED, [], '*'],
])('a node at %s with "%s" and %j starts, and accepts the host %s', async (http, access, flags, host) => {
  expect(await outcome(http, access, flags)).toBe(host);
});

it('the demo opens its Redis port to other machines only with --secure', async () => {
  const { err } = await runCommand(['demo', '--redis-listen', '0.0.0.0:6379'], { folder: directoryWith({}) });
  expect(err).toContain('Add --secure');
});
