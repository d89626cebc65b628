import { spawnSync } from 'node:child_process';
import { openSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { delayingProxy } from './etcd-links.ts';
import { HttpClient } from './http-client.ts';
import { freeBasePort } from './ports.ts';
import type { Server } from './servers.ts';
import type { Session } from './session.ts';

const MEMBERS = 3;
const READY_MS_MAX = 20_000;
const READY_POLL_MS = 100;

/** The version, such as `etcd 3.4.23`. `undefined` if etcd is not installed (Debian: `apt-get install etcd-server`). */
export function etcdVersion(): string | undefined {
  const { stdout } = spawnSync('etcd', ['--version'], { encoding: 'utf8' });
  const version = /etcd Version: (\S+)/.exec(String(stdout ?? ''))?.[1];
  return version === undefined ? undefined : `etcd ${version}`;
}

export interface Etcd {
  /** The members, with the URLs of their JSON gateways. */
  readonly members: readonly Pick<Server, 'url' | 'pid'>[];
  stop(): Promise<void>;
}

/** Starts a cluster on this machine, by default of three members. The first leads. With `oneWayMs`, their links have delays. */
export async function startEtcd(
  session: Session,
  size = MEMBERS,
  oneWayMs?: (from: number, to: number) => number,
): Promise<Etcd> {
  const port = await freeBasePort(2 * size);
  const clientUrl = (at: number): string => `http://127.0.0.1:${port + at}`;
  const peerUrl = (at: number): string => `http://127.0.0.1:${port + 1_000 + at}`;
  const members = Array.from({ length: size }, (_none, at) => at);
  const listenPort = (at: number): number => port + 1_000 + (oneWayMs ? size : 0) + at;
  const proxies = oneWayMs
    ? members.map((at) => delayingProxy(port + 1_000 + at, listenPort(at), (from) => oneWayMs(from - port - 1_000, at)))
    : [];
  const cluster = members.map((at) => `m${at}=${peerUrl(at)}`).join(',');
  const log = openSync(join(session.directory, 'etcd.log'), 'a');
  const children = members.map((at) =>
    session.start(
      'etcd',
      [
        '--name',
        `m${at}`,
        '--data-dir',
        join(session.directory, `etcd-${port}-${at}`),
        '--listen-client-urls',
        clientUrl(at),
        '--advertise-client-urls',
        clientUrl(at),
        '--listen-peer-urls',
        `http://127.0.0.1:${listenPort(at)}`,
        '--initial-advertise-peer-urls',
        peerUrl(at),
        '--initial-cluster',
        cluster,
        '--initial-cluster-token',
        `bench-${port}`,
        '--log-level',
        'error',
      ],
      { stdio: ['ignore', log, log] },
    ),
  );
  await waitUntilReady(members.map(clientUrl));
  if (size > 1) await letFirstLead(members.map(clientUrl));
  return {
    members: members.map((at) => ({ url: clientUrl(at), pid: children[at]?.pid ?? 0 })),
    stop: async () => {
      await Promise.all(children.map((child) => session.stop(child)));
      for (const proxy of proxies) proxy.close();
    },
  };
}

interface Status {
  readonly header: { readonly member_id: string };
  readonly leader: string;
}

async function letFirstLead(urls: readonly string[]): Promise<void> {
  const http = new HttpClient(1);
  const all = await Promise.all(urls.map((url) => http.json<Status>('POST', `${url}/v3/maintenance/status`, {})));
  const leading = urls[all.findIndex(({ header, leader }) => header.member_id === leader)];
  await http.json('POST', `${leading}/v3/maintenance/transfer-leadership`, { targetID: all[0]?.header.member_id });
  http.close();
}

async function waitUntilReady(urls: readonly string[]): Promise<void> {
  const http = new HttpClient(1);
  const deadlineMs = performance.now() + READY_MS_MAX;
  for (const url of urls) {
    for (;;) {
      const response = await http.send('GET', `${url}/health`).catch(() => undefined);
      if (response?.status === 200 && response.text.includes('"true"')) break;
      if (performance.now() > deadlineMs) throw new Error('etcd did not start. Its log is in the folder of this run.');
      await sleep(READY_POLL_MS);
    }
  }
  http.close();
}
