import { createServer, type RequestListener } from 'node:http';
import { expect, it } from 'vitest';
import { listening } from '../fixtures.testing.ts';
import { Connections } from './connections.ts';

const OPTIONS = { token: undefined, timeoutMs: 60_000, carriesSession: false };
const READ = { method: 'GET', path: '/kv/a' } as const;

it('keeps its connection and the path of its endpoint, and carries no session unless it is asked to', async () => {
  const [seen, user] = [new Set<string>(), {}];
  const server = createServer(({ socket, url }, response) => {
    seen.add(`${socket.remotePort} ${url}`);
    response.setHeader('meridian-session', 'a').end();
  });
  const connections = new Connections(`http://${await listening(server)}/shop/`, OPTIONS);
  await connections.send(READ, user);
  await connections.send(READ, user);
  expect([[...seen], user]).toEqual([[expect.stringMatching(/ \/shop\/kv\/a$/)], {}]);
});

it.each<[string, RequestListener]>([
  ['a redirect', (_request, response) => response.writeHead(302).end()],
  ['a closed connection', (_request, response) => response.destroy()],
  ['half a response', (_request, response) => response.write('{', () => response.destroy())],
])('counts %s as a failure', async (_what, response) => {
  const connections = new Connections(`http://${await listening(createServer(response))}`, OPTIONS);
  expect(await connections.send(READ, {})).toHaveProperty('code');
});
