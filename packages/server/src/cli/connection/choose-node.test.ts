import { createServer as createHttpServer } from 'node:http';
import { createServer } from 'node:net';
import { MeridianUnreachableError } from '@meridian/client/api/errors';
import { describe, expect, it } from 'vitest';
import { runCommand } from '../command-line.testing.ts';
import { failureText } from '../failure-text.ts';
import { clusterFileOf, directoryWith, listening } from '../fixtures.testing.ts';
import { ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest();
const silentNode = () => listening(createServer((socket) => socket.on('data', () => socket.destroy())));

/** Runs a command in the directory of a cluster of these nodes, whose settings name the first. */
function runAmong(addresses: readonly string[], line: string, { env = {}, settings = '' } = {}) {
  const directory = directoryWith({
    'cluster.yaml': clusterFileOf(...addresses),
    'meridian.yaml': `endpoint: ${addresses[0]}\n${settings}`,
  });
  return runCommand(line.split(' '), { folder: directory, env });
}

describe('in the directory of a cluster whose first node is down', () => {
  it.each(['namespace list', 'layout show', 'put k 1', 'export'])('%s goes to another, and says so', async (line) => {
    expect(await runAmong([await silentNode(), node.address], line)).toMatchObject({
      code: 0,
      err: expect.stringContaining('us-east-1 does not respond, so this command goes to us-east-2.\n'),
    });
  });

  it('status names the node that responds, or all that do not', async () => {
    const silent = await silentNode();
    const out = expect.stringContaining(node.endpoint);
    expect(await runAmong([silent, node.address], 'status')).toEqual({ code: 0, out, err: '' });
    const err = expect.stringMatching(/No node responds. us-east-1: .*; us-east-2: /);
    expect(await runAmong([silent, await silentNode()], 'status')).toMatchObject({ code: 5, err });
  });

  it('a node that is ready is preferred', async () => {
    const joining = await listening(createHttpServer((_request, response) => response.writeHead(503).end()));
    const { code, err } = await runAmong([await silentNode(), joining, node.address], 'list --json');
    expect([code, JSON.parse(err)]).toEqual([0, { note: expect.stringContaining('goes to us-east-3') }]);
  });

  it.each(['status --jobs', 'bench', 'import redis://SILENT', 'put k 1 --endpoint SILENT'])(
    '%s goes to no other',
    async (line) => {
      const silent = await silentNode();
      const { code } = await runAmong([silent, node.address], line.replace('SILENT', silent));
      expect([code, node.requests]).toEqual([5, []]);
    },
  );

  it('a node that a variable names, or whose own directory this is, has no substitute', async () => {
    const silent = await silentNode();
    for (const named of [
      { env: { MERIDIAN_ENDPOINT: silent } },
      { env: { MERIDIAN_CONFIG: 'meridian.yaml' } },
      { settings: 'node: us-east-1' },
    ])
      expect((await runAmong([silent, node.address], 'put k 1', named)).code).toBe(5);
    expect(node.requests).toEqual([]);
  });

  it.each(['status', 'status --links'])('%s goes to another from the directory of a node too', async (line) => {
    const named = { env: { MERIDIAN_CONFIG: 'meridian.yaml' }, settings: 'node: us-east-1' };
    expect((await runAmong([await silentNode(), node.address], line, named)).code).toBe(0);
  });
});

it('sends a write whose response was lost to no other node', async () => {
  const dying = createHttpServer(({ method }, response) => (method === 'GET' ? response.end() : response.destroy()));
  const { code } = await runAmong([await listening(dying), node.address], 'increment k');
  expect([code, node.requests]).toEqual([5, []]);
});

it.each([
  ['http://127.0.0.1:8001', false, true],
  ['http://127.0.0.1:8001', true, false],
  ['https://eu.example:8001', false, false],
])('for %s, with a cluster file: %s, the demo is suggested: %s', (endpoint, hasClusterFile, isSuggested) => {
  const error = new MeridianUnreachableError(endpoint, 'nothing listens there', { isTimeout: false, wasSent: false });
  expect(failureText(error, false, hasClusterFile).includes('meridian demo')).toBe(isSuggested);
});

it('stays with the usual node if that responds, also with a rejection', async () => {
  const rejection = JSON.stringify({ code: 'FORBIDDEN', detail: 'No.' });
  const headers = { 'content-type': 'application/problem+json', 'meridian-region': 'us-east' };
  const usual = await listening(
    createHttpServer((_request, response) => response.writeHead(403, headers).end(rejection)),
  );
  expect([(await runAmong([usual, node.address], 'put k 1')).code, node.requests]).toEqual([1, []]);
});

it('never turns from the node of another cluster to one of this directory', async () => {
  const directory = directoryWith({
    'cluster.yaml': clusterFileOf(await silentNode(), node.address),
    'meridian.yaml': `endpoint: ${await silentNode()}`,
  });
  expect([(await runCommand(['increment', 'k'], { folder: directory })).code, node.requests]).toEqual([5, []]);
});
