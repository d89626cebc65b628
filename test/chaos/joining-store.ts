import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { LayoutChange, WantedLayout } from '@meridian/client/api/types';
import type { Cluster } from '../support/cluster.ts';
import { type ClusterFile, type FileNode, layoutIn } from '../support/layout-in-file.ts';
import type { MeridianProcess } from '../support/meridian-process.ts';

const POLL_MS = 200;
const RESPONSE_MS_MAX = 10_000;

/** One more store of the first region. It joins the running cluster and leaves it again, so half of the region's keys move each time. */
export class JoiningStore {
  readonly node: string;
  /** The cluster file of all other nodes. */
  readonly fileWithout: string;
  readonly #cluster: Cluster;
  readonly #others: readonly string[];
  readonly #say: (text: string) => void;
  readonly #runs: MeridianProcess[] = [];
  readonly #stopped = new Set<MeridianProcess>();

  private constructor(cluster: Cluster, node: string, fileWithout: string, say: (text: string) => void) {
    this.node = node;
    this.fileWithout = fileWithout;
    this.#cluster = cluster;
    this.#others = cluster.nodes.filter((name) => name !== node);
    this.#say = say;
  }

  /** Takes the node out of the cluster file of the others. */
  static async of(cluster: Cluster, node: string, say: (text: string) => void): Promise<JoiningStore> {
    const file = JSON.parse(await readFile(cluster.file, 'utf8')) as ClusterFile;
    const withNodes = (change: (nodes: readonly FileNode[]) => readonly FileNode[]) =>
      JSON.stringify({ ...file, regions: file.regions.map((region) => ({ ...region, nodes: change(region.nodes) })) });
    const fileWithout = join(cluster.directory, 'without.yaml');
    await writeFile(
      fileWithout,
      withNodes((nodes) => nodes.filter(({ name }) => name !== node)),
    );
    await writeFile(
      cluster.file,
      withNodes((nodes) => nodes.map((one) => (one.name === node ? { ...one, joined: 2 } : one))),
    );
    return new JoiningStore(cluster, node, fileWithout, say);
  }

  /** Starts the node if it does not run, and begins to take it into the layout. */
  async join(isOver: () => boolean): Promise<void> {
    if (!this.#isRunning) this.#runs.push(await this.#cluster.start(this.node, { args: ['--wan-lab'] }));
    await this.#changeTo(await layoutIn(this.#cluster.file), isOver);
  }

  /** Begins to take the store out of the layout. */
  async leave(isOver: () => boolean): Promise<void> {
    await this.#changeTo(await layoutIn(this.fileWithout), isOver);
  }

  evenOut(isOver: () => boolean): Promise<void> {
    return this.#changeTo(undefined, isOver);
  }

  get #isRunning(): boolean {
    const process = this.#runs.at(-1);
    return process !== undefined && !process.end;
  }

  /** A description of each process that ended without being stopped. */
  unexpectedEnds(): readonly string[] {
    const ended = this.#runs.filter((process) => process.end && !this.#stopped.has(process));
    return ended.map((process) => `${this.node} ended by itself (${JSON.stringify(process.end)}):\n${process.tail()}`);
  }

  /** The output of the node, if it ran. */
  log(): readonly (readonly [string, string])[] {
    const text = this.#runs.map(({ stdout, stderr }) => [...stdout, ...stderr].join('\n')).join('\n---\n');
    return this.#runs.length === 0 ? [] : [[this.node, `${text}\n`]];
  }

  /** Stops the node if the cluster has let it go. */
  async stopIfLeft(): Promise<void> {
    const change = await this.#ask((node) => this.#cluster.client(node).layout());
    const isMember = change?.regions.some(({ nodes }) => nodes.some(({ name }) => name === this.node)) ?? true;
    const process = this.#runs.at(-1);
    if (change?.phase !== 'stable' || isMember || !process || process.end) return;
    this.#stopped.add(process);
    await process.stop();
  }

  /** Tries until the cluster accepts the change: it rejects changes while a store is down, or another change is under way. */
  async #changeTo(layout: WantedLayout | undefined, isOver: () => boolean): Promise<void> {
    for (; !isOver(); await sleep(POLL_MS)) {
      const change = await this.#ask(async (node) => {
        const client = this.#cluster.client(node);
        return client.changeLayout(layout, (await client.planLayout(layout)).version);
      });
      if (!change) continue;
      this.#say(layout ? `the layout changes to ${storesOf(layout).join(', ')}` : 'the stores are evened out');
      return;
    }
  }

  /** Begins to move a namespace to these regions, or to all. */
  async moveNamespace(name: string, regions: readonly string[] | 'all', isOver: () => boolean): Promise<void> {
    const placement = regions === 'all' ? regions : Object.fromEntries(regions.map((region) => [region, 1]));
    for (; !isOver(); await sleep(POLL_MS)) {
      if (!(await this.#ask((node) => this.#cluster.client(node).putNamespace(name, { placement })))) continue;
      this.#say(`${name} moves to ${regions === 'all' ? 'all regions' : regions.join(', ')}`);
      return;
    }
  }

  async steer(action: 'pause' | 'resume' | 'cancel'): Promise<void> {
    if (await this.#ask((node) => this.#cluster.client(node).steerLayoutChange(action)))
      this.#say(`${action} the change`);
  }

  /** Waits for the end of the change. Gives the phases that it has seen. */
  async untilStable(isOver: () => boolean): Promise<void> {
    let phase = '';
    while (!isOver()) {
      const change = await this.#ask((node) => this.#cluster.client(node).layoutChange());
      if (change && change.phase !== phase) this.#say(phaseText(change));
      phase = change?.phase ?? phase;
      if (phase === 'stable') return;
      await sleep(POLL_MS);
    }
  }

  /** Asks one node after the other until one responds. */
  async #ask<Result>(question: (node: string) => Promise<Result>): Promise<Result | undefined> {
    for (const node of this.#others) {
      const response = await Promise.race([question(node).catch(() => undefined), sleep(RESPONSE_MS_MAX, undefined)]);
      if (response !== undefined) return response;
    }
    return undefined;
  }
}

function phaseText({ phase, isCancelled, copied }: LayoutChange): string {
  return `layout ${phase}${isCancelled ? ', on the way back' : ''}, ${copied.keys} keys copied`;
}

function storesOf({ regions }: WantedLayout): readonly string[] {
  return regions.flatMap(({ stores }) => stores.map(({ name }) => name));
}
