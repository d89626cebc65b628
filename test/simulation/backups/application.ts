import type { RecordKey } from '@meridian/core/base/ids';
import type { MeridianNode } from '@meridian/server/node/node';
import type { Requests } from '../cluster/requests.ts';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { SimulatedNamespace } from '../cluster/targets.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import { wallMsOf } from './simulated-restore.ts';
import { KeyHistory, NEVER, type Write } from './write-history.ts';

const KEYS = 8;
const TTL_SECONDS = 2;
/** Writes of one key are this far apart, so that the time of a tombstone tells which delete has left it. */
const APART_MS = 20;
const ONE_REPLICA = { 'us-east': 1 };

/** Only transactions write here. Each gives the same value to both keys of a pair, or deletes both. */
export const BANK: SimulatedNamespace = { name: 'bank', mode: 'strong', placement: 'all', conflict: 'siblings' };

const NAMESPACES: readonly SimulatedNamespace[] = [
  { name: 'default', mode: 'eventual', placement: 'all', conflict: 'siblings' },
  { name: 'exact', mode: 'strong', placement: 'all', conflict: 'siblings' },
  { name: 'single', mode: 'eventual', placement: ONE_REPLICA, conflict: 'lww' },
  { name: 'sole', mode: 'strong', placement: ONE_REPLICA, conflict: 'siblings' },
];

/** The clients of a cluster whose operator makes backups. They keep the history of each key. */
export class Application {
  readonly namespaces: readonly SimulatedNamespace[];
  readonly keys = new Map<RecordKey, KeyHistory>();
  readonly #cluster: SimulatedCluster;
  readonly #requests: Requests;
  readonly #random: SeededRandom;

  constructor(cluster: SimulatedCluster, requests: Requests, random: SeededRandom) {
    this.#cluster = cluster;
    this.#requests = requests;
    this.#random = random;
    this.namespaces = random.chance(0.5) ? [...NAMESPACES, BANK] : NAMESPACES;
    for (const namespace of this.namespaces)
      for (let at = 0; at < KEYS; at++)
        this.keys.set(this.#cluster.keyIn(namespace, `k${at}`), new KeyHistory(namespace, `k${at}`));
  }

  writes(isChosen: (history: KeyHistory) => boolean = () => true): readonly Write[] {
    return [...this.keys.values()].filter(isChosen).flatMap(({ writes }) => writes);
  }

  partnerOf({ key }: KeyHistory): KeyHistory {
    return this.keys.get(this.#cluster.keyIn(BANK, `k${Number(key.slice(1)) ^ 1}`)) as KeyHistory;
  }

  /** Changes about this share of the keys within the given time. */
  async work(share: number, withinMs = 300): Promise<void> {
    const chosen = [...this.keys.values()].filter(() => this.#random.chance(share));
    await Promise.all(
      chosen.map(async (history) => {
        await this.#cluster.time.sleep(this.#random.between(0, withinMs));
        if (!history.isBusy && this.#cluster.alive.length > 0) await this.#change(history);
      }),
    );
  }

  async #change(history: KeyHistory): Promise<void> {
    const isBank = history.namespace === BANK;
    const histories = isBank ? [history, this.partnerOf(history)] : [history];
    const value = history.writes.at(-1)?.value && this.#random.chance(0.5) ? null : `v${this.#requests.next()}`;
    const hasTtl = value !== null && !isBank && this.#random.chance(0.15);
    const writes = histories.map((one) =>
      one.add(value, wallMsOf(this.#cluster), hasTtl ? TTL_SECONDS * 1_000 : NEVER),
    );
    for (const one of histories) one.isBusy = true;
    const member = this.#random.pick(this.#cluster.alive);
    const outcome = await this.#requests.ask(member, (node) => this.#send(node, history, value, hasTtl));
    if (outcome.kind === 'unknown') return;
    if (outcome.kind === 'refused') for (const one of histories) one.writes.pop();
    else if (outcome.answer) for (const write of writes) write.acknowledgedAtMs = wallMsOf(this.#cluster);
    await this.#cluster.time.sleep(APART_MS);
    for (const one of histories) one.isBusy = false;
  }

  /** Returns whether the request has changed the key. A delete may find nothing. */
  async #send({ service }: MeridianNode, history: KeyHistory, text: string | null, hasTtl: boolean): Promise<boolean> {
    const { namespace, key } = history;
    const options = this.#requests.options(
      namespace.mode === 'strong' ? 'strong' : 'session',
      history.session,
      undefined,
      1_500,
    );
    const value = { body: Buffer.from(text ?? ''), contentType: 'text/plain', ttlSeconds: hasTtl ? TTL_SECONDS : null };
    if (namespace === BANK) {
      const action = text === null ? ({ kind: 'delete' } as const) : ({ kind: 'put', value } as const);
      const operations = [key, this.partnerOf(history).key].map((one) => ({ key: one, action }));
      await service.transactions.run(BANK.name, { operations }, options);
      return text !== null || !history.writes.some(({ isLost }) => isLost);
    }
    const response = await (text === null
      ? service.keyValues.delete(namespace.name, key, undefined, options)
      : service.keyValues.put(namespace.name, key, value, undefined, options));
    if (namespace.mode === 'eventual') history.session = response.head.session;
    return text !== null || response.existed;
  }
}
