import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, openSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { AwsV4Signer } from 'aws4fetch';
import { eventually } from '../support/eventually.ts';
import { condaProgram } from '../support/system-packages.ts';
import { freeBasePort } from './ports.ts';
import type { Server } from './servers.ts';
import type { Session } from './session.ts';
import { KEYS, keyOf, type LoadRequest, VALUE } from './workload.ts';

const NODES = 3;
const BATCH_KEYS = 500;
const LOGIN = { accessKeyId: `GK${'0'.repeat(24)}`, secretAccessKey: '0'.repeat(64), service: 'k2v', region: 'garage' };

export interface Garage {
  /** With the URLs of their K2V APIs. */
  readonly nodes: readonly Pick<Server, 'url' | 'pid'>[];
  /** A signed request for each key, to the first node. */
  requests(method: 'GET' | 'PUT'): Promise<readonly LoadRequest[]>;
  stop(): Promise<void>;
}

/** Starts three nodes in three zones, which sync their metadata, and writes all keys. Reads and writes need two of the three. */
export async function startGarage(session: Session): Promise<Garage> {
  const program = condaProgram('garage', 'garage');
  const port = await freeBasePort(NODES);
  const secret = randomBytes(32).toString('hex');
  const files = Array.from({ length: NODES }, (_none, at) => settingsFile(session, port + at, secret));
  const log = openSync(join(session.directory, 'garage.log'), 'a');
  const env = { ...process.env, RUST_LOG: 'error' };
  const children = files.map((file) =>
    session.start(program, ['-c', file, 'server'], { env, stdio: ['ignore', log, log] }),
  );
  const run = (at: number, ...args: readonly string[]): Promise<string> =>
    eventually(
      async () =>
        execFileSync(program, ['-c', files[at] ?? '', ...args], { env, stdio: 'pipe' })
          .toString()
          .trim() || 'done',
      { what: `garage ${args.join(' ')}` },
    );
  for (let at = 0; at < NODES; at++) {
    const id = await run(at, 'node', 'id', '--quiet');
    if (at > 0) await run(0, 'node', 'connect', id);
    await run(0, 'layout', 'assign', '--zone', `zone-${at}`, '--capacity', '1G', id.slice(0, 16));
  }
  await run(0, 'layout', 'apply', '--version', '1');
  await run(0, 'bucket', 'create', 'bench');
  await run(0, 'key', 'import', '--yes', LOGIN.accessKeyId, LOGIN.secretAccessKey);
  await run(0, 'bucket', 'allow', '--read', '--write', 'bench', '--key', LOGIN.accessKeyId);
  const nodes = children.map(({ pid = 0 }, at) => ({ url: `http://127.0.0.1:${port + at}`, pid }));
  const url = `http://127.0.0.1:${port}`;
  await fill(url);
  // The keys that are written are not read: without a causality token, each write adds a value.
  const requests = async (method: 'GET' | 'PUT'): Promise<readonly LoadRequest[]> => {
    const all: LoadRequest[] = [];
    for (let at = 0; at < KEYS; at++)
      all.push(
        await signed(url, {
          method,
          path: `/bench/${keyOf(at)}?sort_key=${method}`,
          ...(method === 'PUT' && { body: VALUE }),
        }),
      );
    return all;
  };
  return { nodes, requests, stop: async () => void (await Promise.all(children.map((child) => session.stop(child)))) };
}

function settingsFile(session: Session, port: number, secret: string): string {
  const directory = join(session.directory, `garage-${port}`);
  mkdirSync(directory);
  const lines = [
    `metadata_dir = ${JSON.stringify(join(directory, 'meta'))}`,
    `data_dir = ${JSON.stringify(join(directory, 'data'))}`,
    'db_engine = "lmdb"',
    'metadata_fsync = true',
    `replication_factor = ${NODES}`,
    `rpc_bind_addr = "127.0.0.1:${port + 1_000}"`,
    `rpc_public_addr = "127.0.0.1:${port + 1_000}"`,
    `rpc_secret = "${secret}"`,
    '[s3_api]',
    `s3_region = "${LOGIN.region}"`,
    '[k2v_api]',
    `api_bind_addr = "127.0.0.1:${port}"`,
  ];
  writeFileSync(join(directory, 'garage.toml'), `${lines.join('\n')}\n`, { mode: 0o600 });
  return join(directory, 'garage.toml');
}

async function signed(url: string, request: LoadRequest): Promise<LoadRequest> {
  const headers = { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
  const signer = new AwsV4Signer({ ...LOGIN, method: request.method, url: url + request.path, headers });
  return { ...request, headers: { ...Object.fromEntries((await signer.sign()).headers), Accept: 'application/json' } };
}

async function fill(url: string): Promise<void> {
  const value = Buffer.from(VALUE).toString('base64');
  const { headers = {} } = await signed(url, { method: 'POST', path: '/bench' });
  for (let from = 0; from < KEYS; from += BATCH_KEYS) {
    const items = Array.from({ length: BATCH_KEYS }, (_none, at) => ({
      pk: keyOf(from + at),
      sk: 'GET',
      ct: null,
      v: value,
    }));
    const response = await fetch(`${url}/bench`, { method: 'POST', headers, body: JSON.stringify(items) });
    if (!response.ok) throw new Error(`Garage has refused a batch: ${await response.text()}`);
  }
}
