import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import type { Cluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { freeBasePort } from '../../support/free-ports.ts';
import { ask } from '../../support/http.ts';
import { RespClient, type RespReply } from '../../support/redis/resp-client.ts';

/** In the order of the numbers by which `SELECT` names them. */
export const NAMESPACES = { siblings: 'default', strong: 'default-1', lww: 'default-2' } as const;
type Kind = keyof typeof NAMESPACES;
export const KINDS = Object.keys(NAMESPACES) as readonly Kind[];

/** A node, and what it is sent: a command of Redis with one key, or `PATCH key JSON` or `PUT key JSON` over HTTP. */
export type Step = readonly [node: string, command: string];

/** What clients see of a key. */
interface Shown {
  /** Through the Redis port: a text, the fields of a hash, or the sorted members of a set. */
  readonly value: RespReply | Readonly<Record<string, RespReply>>;
  /** In seconds since 1970, or -1 for never. */
  readonly endsAt: RespReply;
  /** Over HTTP, with the winner first. Hashes and sets have none, because release 0.3.0 showed their inner form. */
  readonly values?: readonly unknown[];
}

export type ShownInAll = Readonly<Record<Kind, Readonly<Record<string, Shown>>>>;

/** The clocks of the nodes differ a little, and the later of two concurrent writes must be the same in each run. */
const BETWEEN_STEPS_MS = 15;

/** A cluster that is used through both front ends. */
export class FrontEnds {
  readonly cluster: Cluster;
  readonly #firstPort: number;

  private constructor(cluster: Cluster, firstPort: number) {
    this.cluster = cluster;
    this.#firstPort = firstPort;
  }

  static async start(cluster: Cluster): Promise<FrontEnds> {
    const frontEnds = new FrontEnds(cluster, await freeBasePort(cluster.nodes.length));
    await Promise.all(cluster.nodes.map((node) => frontEnds.#start(node)));
    await cluster.waitUntilConnected();
    return frontEnds;
  }

  async makeNamespaces(): Promise<void> {
    const client = this.cluster.client(this.cluster.nodes[0] as string);
    await client.putNamespace(NAMESPACES.strong, { mode: 'strong', databaseOf: 'default' });
    await client.putNamespace(NAMESPACES.lww, { conflict: 'lww', databaseOf: 'default' });
  }

  async #start(node: string): Promise<void> {
    const args = ['--wan-lab', '--stop-delay-ms', '0', '--redis-listen', `127.0.0.1:${this.#portOf(node)}`];
    await this.cluster.start(node, { args });
  }

  #portOf(node: string): number {
    return this.#firstPort + this.cluster.nodes.indexOf(node);
  }

  /** Sends the steps to the keys with this prefix in each namespace, and returns the replies. Each node sees all earlier steps. */
  async oneByOne(prefix: string, steps: readonly Step[]): Promise<readonly string[]> {
    const replies: string[] = [];
    for (const [at, step] of steps.entries()) {
      for (const kind of KINDS) replies.push(await this.#take(kind, prefix, step));
      if (steps[at + 1]?.[0] !== step[0]) await this.agree();
    }
    return replies;
  }

  /** Like `oneByOne`, but in the eventual namespaces no region sees the steps of another until all are taken. */
  async inSplit(prefix: string, steps: readonly Step[]): Promise<readonly string[]> {
    const replies: string[] = [];
    for (const step of steps) replies.push(await this.#take('strong', prefix, step));
    const regions = this.cluster.nodes.map((node) => this.cluster.place(node).region);
    const split = regions.flatMap((one, at) => regions.slice(at + 1).map((other) => [one, other] as const));
    await this.cluster.changeWan({ split });
    for (const step of steps) {
      for (const kind of ['siblings', 'lww'] as const) replies.push(await this.#take(kind, prefix, step));
      await sleep(BETWEEN_STEPS_MS);
    }
    await this.cluster.changeWan({ heal: true });
    await this.cluster.waitUntilConnected();
    await this.agree();
    return replies;
  }

  /** The first comparison brings all writes to one node, and the second takes them to the others. */
  async agree(): Promise<void> {
    const client = this.cluster.client(this.cluster.nodes[0] as string);
    for (let round = 0; round < 2; round++) await eventually(() => client.sync(), { what: 'a comparison' });
  }

  async #take(kind: Kind, prefix: string, [node, command]: Step): Promise<string> {
    const [name = '', key = '', ...rest] = command.split(' ');
    let reply: unknown;
    if (name === 'PATCH' || name === 'PUT') {
      const body: unknown = JSON.parse(rest.join(' '));
      reply = (await ask(this.url(node, kind, prefix + key), { method: name, body })).status;
    } else {
      const others = name === 'RENAME' ? [prefix + rest.join()] : rest;
      [reply] = await this.#redis(node, kind, [name, prefix + key, ...others]);
    }
    const line = `${kind}: ${command} at ${node} => ${String(reply)}`;
    expect(line).not.toMatch(/=> (-[A-Z]|closed|[45]\d\d$)/);
    return line;
  }

  url(node: string, kind: Kind, key: string): string {
    return `${this.cluster.url(node)}/namespaces/${NAMESPACES[kind]}/kv/${key}`;
  }

  async #redis(node: string, kind: Kind, ...commands: readonly (readonly string[])[]): Promise<readonly RespReply[]> {
    const client = new RespClient(this.#portOf(node));
    try {
      expect(await client.send(`SELECT ${KINDS.indexOf(kind)}`)).toBe('+OK');
      return await client.pipeline(...commands);
    } finally {
      client.socket.destroy();
    }
  }

  /** The keys with this prefix, by the rest of their names. All nodes must show the same. */
  async shown(kind: Kind, prefix: string): Promise<Readonly<Record<string, Shown>>> {
    const [first = {}, ...others] = await Promise.all(
      this.cluster.nodes.map((node) => this.#shownAt(node, kind, prefix)),
    );
    for (const [at, other] of others.entries())
      expect(other, `${kind} at ${this.cluster.nodes[at + 1]}, beside the first node`).toEqual(first);
    return first;
  }

  async shownInAll(prefix: string): Promise<ShownInAll> {
    const [siblings = {}, strong = {}, lww = {}] = await Promise.all(KINDS.map((kind) => this.shown(kind, prefix)));
    return { siblings, strong, lww };
  }

  async #shownAt(node: string, kind: Kind, prefix: string): Promise<Record<string, Shown>> {
    const [keys] = await this.#redis(node, kind, ['KEYS', `${prefix}*`]);
    const shown: Record<string, Shown> = {};
    for (const key of keys as readonly string[]) shown[key.slice(prefix.length)] = await this.#keyAt(node, kind, key);
    return shown;
  }

  async #keyAt(node: string, kind: Kind, key: string): Promise<Shown> {
    const commands = ['TYPE', 'EXPIRETIME', 'GET', 'HGETALL', 'SMEMBERS'].map((name) => [name, key]);
    const [type, endsAt = null, text = null, fields, members] = await this.#redis(node, kind, ...commands);
    if (type === '+set') return { value: (members as string[]).toSorted(), endsAt };
    if (type === '+hash') {
      const pairs = (fields as string[]).flatMap((name, at, all) => (at % 2 === 0 ? [[name, all[at + 1]]] : []));
      return { value: Object.fromEntries(pairs), endsAt };
    }
    const { body = {} } = await ask(this.url(node, kind, key));
    const siblings = (body.siblings ?? [body]) as readonly { readonly value?: unknown }[];
    return { value: text, endsAt, values: siblings.map(({ value }) => value) };
  }
}
