// @module-tag ci

import { createServer } from 'node:net';
import { expect, it } from 'vitest';
import { runCommand } from '../command-line.testing.ts';
import { directoryWith, listening } from '../fixtures.testing.ts';

const bulk = (text: string) => `$${text.length}\r\n${text}`;
const counted = (command: string) => ({
  'INFO commandstats': bulk(`# Commandstats\r\ncmdstat_${command}:calls=3,usec=9\r\n`),
});
const IN_USE = {
  ...counted('get'),
  'SCAN 0 COUNT 1000': `*2\r\n${bulk('0')}\r\n*1\r\n${bulk('k')}`,
  'TYPE k': '+string',
  'STRLEN k': ':1',
};

/** A server with one key. It gives these replies, and `OK` to all other commands. */
async function serverWith(changes: Readonly<Record<string, string>> = {}) {
  const replies: Readonly<Record<string, string>> = { ...IN_USE, ...changes };
  const received: string[] = [];
  const server = createServer((socket) =>
    socket.on('data', (bytes) => {
      for (const command of String(bytes).split(/\*\d+/).slice(1)) {
        const line = command.replaceAll(/\r\n\$\d+\r\n/g, ' ').trim();
        received.push(line);
        socket.write(`${replies[line] ?? '+OK'}\r\n`);
      }
    }),
  );
  return { address: await listening(server), received, server };
}

it.each([
  ['reset its statistics.', 0, {}],
  ['some with limits', 0, counted('eval')],
  ['The data was not checked', 0, { 'TYPE k': '-NOPERM no' }],
  ['would reject 1 of these', 1, counted('zadd')],
  ['do not show whether 1 of these', 1, counted('client')],
  ['no application commands', 1, counted('scan')],
  ['does not count its commands', 1, { 'INFO commandstats': bulk('') }],
  ["1 of the Redis server's keys cannot be imported", 1, { 'TYPE k': '+list' }],
  ['depends on eviction', 1, { INFO: bulk('evicted_keys:1') }],
  ['Put the password into REDISCLI_AUTH', 1, { 'INFO commandstats': '-NOAUTH no' }],
])('redis-check says "%s", ends with code %i, and disconnects', async (text, exitCode, replies) => {
  const { address, server } = await serverWith(replies);
  const { code, out, err } = await runCommand(['redis-check', address]);
  expect([code, out + err]).toEqual([exitCode, expect.stringContaining(text)]);
  await new Promise((resolve) => server.close(resolve));
});

it.each([
  ['redis://ada:own@HOST/2', ['AUTH ada own', 'SELECT 2']],
  ['redis://HOST?password_file=password', ['AUTH filed']],
  ['redis://ada@HOST', ['AUTH ada variable']],
  ['redis://ada@HOST?password_file=password', ['AUTH ada filed']],
  ['HOST', ['AUTH variable']],
])('redis-check logs in to %s with %j', async (url, login) => {
  const { address, received } = await serverWith();
  const options = { folder: directoryWith({ password: 'filed\n' }), env: { REDISCLI_AUTH: 'variable' } };
  await runCommand(['redis-check', url.replace('HOST', address)], options);
  expect(received.slice(0, login.length)).toEqual(login);
});

it('redis-check does not take one server for a whole cluster', async () => {
  const { address, received } = await serverWith();
  expect([(await runCommand(['redis-check', `redis+cluster://${address}`])).code, received]).toEqual([2, []]);
});
