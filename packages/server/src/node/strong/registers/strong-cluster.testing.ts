import type { Edit } from '@meridian/core/record/edits/edit';
import { expect } from 'vitest';
import { codeOf, onCluster, optionsOf, type Regions, type TestCluster, valuesOf } from '../../cluster.testing.ts';
import type { KeyReadResult, KeyWriteResult } from '../../service/key-values.ts';
import type { NamespaceChange } from '../../service/namespaces.ts';
import type { RequestOptions, WriteConditions } from '../../service/request.ts';
import { isAccept } from './register-messages.testing.ts';

/** The namespace of mode strong that these tests work in. */
export const EXACT = 'exact';
/** The nodes of `THREE_REGIONS`. */
export const NODES = ['us-1', 'eu-1', 'ap-1'] as const;
const encoder = new TextEncoder();

export function inTurn(at: number): string {
  return NODES[at % NODES.length] as string;
}

/** The calls of clients in the namespace, at its own level where they name no other. */
export class StrongClients {
  readonly cluster: TestCluster;

  constructor(cluster: TestCluster) {
    this.cluster = cluster;
  }

  async read(node: string, key: string, more: Partial<RequestOptions> = {}): Promise<KeyReadResult> {
    return this.cluster.node(node).service.keyValues.get(EXACT, key, strongOptions(more));
  }

  /** The value; `undefined` where there is none. */
  async get(node: string, key: string, more: Partial<RequestOptions> = {}): Promise<string | undefined> {
    return valuesOf(await this.read(node, key, more))[0];
  }

  /** What the nearest replica knows to be chosen. */
  relaxed(node: string, key: string): Promise<string | undefined> {
    return this.get(node, key, { level: 'eventual', isDefaultLevel: false });
  }

  put(
    node: string,
    key: string,
    value: string,
    conditions?: WriteConditions,
    more: Partial<RequestOptions> & { ttlSeconds?: number; context?: string } = {},
  ): Promise<KeyWriteResult> {
    const { ttlSeconds, context, ...rest } = more;
    const body = { body: encoder.encode(value), contentType: 'text/plain', ttlSeconds };
    return this.cluster
      .node(node)
      .service.keyValues.put(EXACT, key, body, context, strongOptions({ ...rest, conditions }));
  }

  create(
    node: string,
    key: string,
    value: string,
    conditions?: WriteConditions,
    context?: string,
  ): Promise<KeyWriteResult> {
    const body = { body: encoder.encode(value), contentType: 'text/plain' };
    return this.cluster.node(node).service.keyValues.create(EXACT, key, body, context, strongOptions({ conditions }));
  }

  edit(node: string, key: string, edit: Edit, conditions?: WriteConditions): Promise<KeyWriteResult> {
    return this.cluster.node(node).service.keyValues.edit(EXACT, key, edit, strongOptions({ conditions }));
  }

  add(
    node: string,
    key: string,
    by: number,
    bounds: { readonly min?: number; readonly max?: number } = {},
    conditions?: WriteConditions,
  ): Promise<KeyWriteResult> {
    return this.edit(node, key, { kind: 'increment', by, ...bounds }, conditions);
  }

  delete(node: string, key: string, conditions?: WriteConditions): Promise<KeyWriteResult> {
    return this.cluster.node(node).service.keyValues.delete(EXACT, key, undefined, strongOptions({ conditions }));
  }
}

export function strongOptions(more: Partial<RequestOptions> = {}): RequestOptions {
  return optionsOf({ level: 'eventual', isDefaultLevel: true, ...more });
}

/** Runs `play` on a cluster that has the namespace, known to all its nodes. */
export function onStrongCluster(
  regions: Regions,
  change: NamespaceChange,
  play: (clients: StrongClients, cluster: TestCluster) => Promise<void>,
  prepare?: (cluster: TestCluster) => void,
): Promise<void> {
  const begin = async (cluster: TestCluster) => {
    const [first] = cluster.simulated.members;
    await cluster.node(first?.name ?? '').service.namespaces.put(EXACT, { mode: 'strong', ...change }, optionsOf());
    await cluster.settle();
    await play(new StrongClients(cluster), cluster);
  };
  return onCluster(regions, begin, prepare);
}

/** Of a tag, as `If-Match` has it. */
export function matching({ head }: { readonly head: { readonly etag: string } }): WriteConditions {
  return { ifMatch: `"${head.etag}"` };
}

/** Changes `key` at us-1 while no other store gets the proposal, so only us-1 accepts it. */
export async function acceptedAtUsOnly(
  clients: StrongClients,
  cluster: TestCluster,
  key: string,
  value: string,
): Promise<void> {
  cluster.passes = (from, _to, message) => !(from === 'us-1' && isAccept(message));
  expect(await codeOf(clients.put('us-1', key, value, undefined, { timeoutMs: 300 }))).toBe('OUTCOME_UNKNOWN');
  cluster.passes = () => true;
}
