// @module-tag release/operations

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MeridianClient } from '@meridian/client/client';
import { readSecret } from '@meridian/server/config/secret-file';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';

const NEXT = 'the next secret of the cluster';
/** Between the rounds of the clients. */
const PACE_MS = 150;
/** The rounds of the clients during each restart. */
const ROUNDS_EACH = 4;
let cluster: Cluster;

beforeAll(async () => {
  cluster = await newCluster({ us: ['us-1'], eu: ['eu-1'], ap: ['ap-1'], sa: ['sa-1'] });
  await cluster.startAll();
  // sa-1 holds no replica, so it forwards what it is asked.
  await cluster.client('us-1').putNamespace('exact', { mode: 'strong', placement: { us: 1, eu: 1, ap: 1 } });
  for (const key of ['a', 'b', 'c']) await cluster.client('us-1').put(key, 0, { consistency: 'quorum' });
});
afterAll(() => cluster?.remove());

/** What a client keeps of earlier responses. */
interface Kept {
  readonly name: string;
  readonly etag: string;
  readonly context: string;
  readonly session: string;
  readonly cursor: string;
}

const exact = (node: string): MeridianClient => cluster.client(node, { namespace: 'exact' });

async function begin(node: string, name: string): Promise<Kept> {
  const client = cluster.client(node, { session: true });
  const { context } = await client.read('a');
  const { cursor } = await client.listPage({ pageSize: 1 });
  const { head } = await exact(node).put(name, 1, { idempotencyKey: name });
  return { name, etag: head.etag as string, context, session: client.session as string, cursor: cursor as string };
}

/** Uses at one node what another one has signed. */
async function goOn(node: string, { name, etag, context, session, cursor }: Kept): Promise<void> {
  const client = cluster.client(node, { session });
  expect((await client.listPage({ pageSize: 1 }, cursor)).items.map(({ key }) => key)).toEqual(['b']);
  await client.put('a', name, { context, overlap: 'keep' });
  const repeated = await exact(node).put(name, 1, { idempotencyKey: name });
  expect(repeated.head.etag, 'the write was applied twice').toBe(etag);
}

/** Sends requests until `stop`, each to another node than the one before, and none to the node that is `away`. */
class Clients {
  away: string | undefined;
  rounds = 0;
  readonly failures: unknown[] = [];
  #isOver = false;
  #round: Promise<void> = Promise.resolve();
  readonly #work = this.#run();

  async #run(): Promise<void> {
    while (!this.#isOver) {
      this.#round = this.#play().catch((error: unknown) => void this.failures.push(error));
      await this.#round;
      await sleep(PACE_MS);
    }
  }

  async #play(): Promise<void> {
    const nodes = cluster.nodes.filter((node) => node !== this.away);
    const at = this.rounds++;
    const other = at + 1 + (Math.floor(at / nodes.length) % (nodes.length - 1));
    await goOn(nodes[other % nodes.length] as string, await begin(nodes[at % nodes.length] as string, `round ${at}`));
  }

  async without(node: string, act: () => Promise<void>): Promise<void> {
    this.away = node;
    await this.#round;
    const wanted = this.rounds + ROUNDS_EACH;
    await act();
    await eventually(async () => this.rounds >= wanted, { what: 'requests at the other nodes' });
    this.away = undefined;
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await this.#work;
  }
}

it('changes the secret of a running cluster at one node after the other, while clients work', async () => {
  const file = join(cluster.directory, 'cluster.secret');
  const old = Buffer.from(readSecret(file).bytes).toString();
  const clients = new Clients();
  const restartAll = async (secret: string) => {
    for (const node of cluster.nodes)
      await clients.without(node, async () => {
        await cluster.process(node).stop();
        // Each node reads the file when it starts. So the others still have the one before.
        writeFileSync(file, secret);
        await cluster.start(node);
        await cluster.waitUntilConnected();
      });
  };
  const first = await begin('us-1', 'first');
  await restartAll(`sign-with: ${old}\naccept: ${NEXT}\n`);
  const second = await begin('eu-1', 'second');
  await restartAll(`sign-with: ${NEXT}\naccept: ${old}\n`);
  for (const node of cluster.nodes) for (const kept of [first, second]) await goOn(node, kept);
  const third = await begin('ap-1', 'third');
  await restartAll(`${NEXT}\n`);
  for (const node of cluster.nodes) await goOn(node, third);
  await clients.stop();
  expect(clients.failures).toEqual([]);
  await expect(cluster.client('us-1').put('a', 1, { context: first.context })).rejects.toThrow('INVALID_CONTEXT');
});
