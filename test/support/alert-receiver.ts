import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { Cluster } from './cluster.ts';

/** A part of the URLs that must appear nowhere. */
export const RECEIVER_SECRET = 'T0psecretPath';

export interface AlertReceivers {
  /** The texts of the messages. */
  readonly messages: string[];
  readonly beats: { count: number };
  /** The status that it responds with. */
  status: number;
  close(): void;
}

/** Starts a server for the alerts of a cluster, and names it in the cluster file. */
export async function receiveAlerts({ file }: Cluster): Promise<AlertReceivers> {
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      if (receivers.status === 200 && request.method === 'POST')
        receivers.messages.push((JSON.parse(body) as { text: string }).text);
      if (request.method === 'GET') receivers.beats.count += 1;
      response.writeHead(receivers.status).end();
    });
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const receivers: AlertReceivers = {
    messages: [],
    beats: { count: 0 },
    status: 200,
    close: () => {
      server.close();
      server.closeAllConnections();
    },
  };
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/${RECEIVER_SECRET}`;
  const written = JSON.parse(await readFile(file, 'utf8')) as object;
  await writeFile(file, JSON.stringify({ ...written, alerts: { webhook: `${url}/hook`, heartbeat: `${url}/beat` } }));
  return receivers;
}
