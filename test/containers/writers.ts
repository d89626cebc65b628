import { eventually } from '../support/eventually.ts';
import type { Engine } from './engine.ts';
import type { Running } from './isolated.ts';

/** The published ports of compose.yaml. */
const PORTS = { 'us-1': 8001, 'eu-1': 8002, 'ap-1': 8003, 'us-2': 8004, 'eu-2': 8005, 'ap-2': 8006 };
export type NodeName = keyof typeof PORTS;
export const NODES = Object.keys(PORTS) as readonly NodeName[];

/** A client for each node that writes one new key after the other: with a quorum at the second node of a region. */
export class Writers {
  readonly #engine: Engine;
  readonly #curl: string;
  readonly #clients: ReadonlyMap<NodeName, Running>;

  constructor(engine: Engine, token: string) {
    this.#engine = engine;
    // Unlike its standard output, curl does not buffer stderr.
    this.#curl = `curl -s -o /dev/null -m 10 -H 'Authorization: Bearer ${token}' -w '%{stderr}%{http_code} %{url}\\n'`;
    const put = `${this.#curl} --rate 5/s -X PUT -H 'Content-Type: application/json' -d '{"value":"kept"}'`;
    const urlOf = (node: NodeName) =>
      `http://127.0.0.1:${PORTS[node]}/kv/${node}:[1-99999]?consistency=${node.endsWith('2') ? 'quorum' : 'eventual'}`;
    this.#clients = new Map(NODES.map((node) => [node, engine.begin(`${put} '${urlOf(node)}'`)]));
  }

  /** Waits until each of these nodes has acknowledged some more writes. */
  async progressAt(...nodes: readonly NodeName[]): Promise<void> {
    const goals = nodes.map((node) => ({ node, goal: this.#acknowledgedBy(node).length + 15 }));
    for (const { node, goal } of goals)
      await eventually(async () => this.#acknowledgedBy(node).length >= goal, { what: `writes at ${node}` });
  }

  async stop(): Promise<void> {
    for (const client of this.#clients.values()) await client.interrupt();
  }

  /** The acknowledged keys that a node does not find. */
  async missingAt(node: NodeName): Promise<readonly string[]> {
    const keys = NODES.flatMap((writer) => this.#acknowledgedBy(writer));
    const reader = this.#engine.begin(`${this.#curl} 'http://127.0.0.1:${PORTS[node]}/kv/{${keys.join()}}'`);
    await reader.ended();
    const found = new Set(successfulKeys(reader.stderr));
    return keys.filter((key) => !found.has(key));
  }

  #acknowledgedBy(node: NodeName): readonly string[] {
    return successfulKeys(this.#clients.get(node)?.stderr ?? '');
  }
}

function successfulKeys(lines: string): readonly string[] {
  return Array.from(lines.matchAll(/^2\d\d \S+\/kv\/([^?\n]+)[?\n]/gm), ([, key = '']) => key);
}
