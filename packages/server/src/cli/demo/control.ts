// The control channel through which `demo add-node` reaches the running demo, the only process that can start and supervise a node.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { orUndefined } from '@meridian/core/base/or-undefined';
import { CommandFailure, EXIT, exitCodeOf } from '../exit-codes.ts';
import type { DemoSettings } from './settings.ts';

/**
 * Holds the channel's port and secret token (`ControlChannelInfo`). Only the demo's user can read this file, so no
 * other user or web page can add nodes.
 */
export const CONTROL_FILE = 'demo.control';

export interface ControlChannelInfo {
  readonly port: number;
  readonly token: string;
  readonly basePort: number;
}

export interface AddedNode {
  readonly node: string;
  readonly url: string;
  /** The URL of the demo's first node. */
  readonly endpoint: string;
  readonly isSecure: boolean;
}

type Reply =
  { readonly added: AddedNode } | { readonly exitCode: CommandFailure['exitCode']; readonly message: string };

/** Serves requests to add a node, one at a time. `close` waits for the request in progress. */
export async function serveControlChannel(
  { dataDir, basePort }: Pick<DemoSettings, 'dataDir' | 'basePort'>,
  add: (region: string | undefined) => Promise<AddedNode>,
): Promise<{ close(): Promise<void> }> {
  const token = randomBytes(18).toString('base64url');
  let lastRequest: Promise<unknown> = Promise.resolve();
  const server = createServer(({ headers, url = '' }, response) => {
    if (headers.authorization !== `Bearer ${token}`) return void response.writeHead(401).end();
    lastRequest = lastRequest
      .then(() => add(new URL(url, 'http://demo').searchParams.get('region') ?? undefined))
      .then(
        (added): Reply => ({ added }),
        (error: unknown): Reply => ({ exitCode: exitCodeOf(error), message: (error as Error).message }),
      )
      .then((reply) => response.end(JSON.stringify(reply)));
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  const control: ControlChannelInfo = { port: (server.address() as AddressInfo).port, token, basePort };
  writeFileSync(join(dataDir, CONTROL_FILE), JSON.stringify(control), { mode: 0o600 });
  return {
    close: async () => {
      rmSync(join(dataDir, CONTROL_FILE), { force: true });
      server.close();
      await lastRequest;
      server.closeAllConnections();
    },
  };
}

export function readControlFile(dataDir: string): ControlChannelInfo | undefined {
  return orUndefined(() => JSON.parse(readFileSync(join(dataDir, CONTROL_FILE), 'utf8')) as ControlChannelInfo);
}

/** @throws CommandFailure with the reason that the demo reported */
export async function requestNewNode(
  { port, token }: ControlChannelInfo,
  region: string | undefined,
): Promise<AddedNode> {
  const query = new URLSearchParams(region === undefined ? {} : { region });
  const request = { method: 'POST', headers: { authorization: `Bearer ${token}` } };
  const reply = await fetch(`http://127.0.0.1:${port}/?${query.toString()}`, request)
    .then((response) => response.json() as Promise<Reply>)
    .catch(
      (): Reply => ({
        exitCode: EXIT.failed,
        message:
          'The demo stopped before it had added the node. Start it with "meridian demo", and add the node again if it is missing.',
      }),
    );
  if ('added' in reply) return reply.added;
  throw new CommandFailure(reply.exitCode, reply.message);
}
