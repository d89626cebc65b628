import { match, ok, strictEqual } from 'node:assert';
import { plainKeyOf } from '@meridian/core/base/ids';
import { encodeMessage } from '@meridian/core/protocol/wire';
import type { MeridianNode } from '@meridian/server/node/node';
import { BackupTargetError } from '@meridian/server/ports/backup-target';
import { ask } from '../backups/advised-operator.ts';
import { Operator } from '../backups/operator.ts';
import { sourceOf } from '../backups/simulated-restore.ts';
import type { Member } from '../cluster/member.ts';

/* The latest copy of one store lacks a strong key that the older copies of the two others have. Its floor is above the round of that key. */

/** With this seed, each region has one store, and backups are taken by hand. */
const SEED = 1;
const VALUE = { body: Buffer.from('1'), contentType: 'text/plain', ttlSeconds: null };
const REMOVED_MS = 12_000;

/** The store is copied before the key reaches it, and has removed another key since the key was written. */
export async function missedKeyIsRestored(): Promise<void> {
  const shop = await Shop.open();
  const { operator, last } = shop;
  const { network } = operator.cluster;
  network.isLost = (_from, to, message) => to === last.name && names(encodeMessage(message), 'missed');
  await shop.put('missed');
  await shop.backUp((store) => store !== last);
  for (let times = 0; times < 5; times++) await shop.put('other');
  await shop.delete('other');
  await shop.backUp((store) => store === last);
  ok(!shop.lastHas('missed') && !shop.lastHas('other'));
  strictEqual(await shop.restored(), 'kept,missed');
}

export async function removedKeyStaysInDoubt(): Promise<void> {
  const shop = await withKeyRemoved();
  await shop.backUp((store) => store === shop.last);
  match(await shop.restored(), /"deleted"\) may have been deleted/);
}

/** The new process has seen only the removal of another key. */
export async function removedKeyStaysInDoubtAfterRestart(): Promise<void> {
  const shop = await withKeyRemoved();
  shop.operator.stop([shop.last]);
  await shop.operator.settle();
  await shop.put('other');
  await shop.delete('other');
  await shop.backUp((store) => store === shop.last);
  match(await shop.restored(), /"deleted"\) may have been deleted/);
}

async function withKeyRemoved(): Promise<Shop> {
  const shop = await Shop.open();
  await shop.put('deleted');
  await shop.backUp(() => true);
  await shop.delete('deleted');
  return shop;
}

const names = (part: unknown, key: string): boolean =>
  Array.isArray(part)
    ? part.some((one) => names(one, key))
    : Buffer.from(part instanceof Uint8Array ? part : String(part)).includes(key);

class Shop {
  readonly operator = new Operator(SEED);
  readonly last = this.operator.cluster.members.at(-1) as Member;

  static async open(): Promise<Shop> {
    const shop = new Shop();
    await shop.operator.heal();
    await shop.operator.must(({ service }) => service.namespaces.put('shop', { mode: 'strong' }, shop.#options()));
    await shop.put('kept');
    await shop.operator.settle();
    return shop;
  }

  async put(key: string): Promise<void> {
    await this.#atFirst((node) => node.service.keyValues.put('shop', key, VALUE, undefined, this.#options()));
  }

  /** Returns when the tombstone is removed. */
  async delete(key: string): Promise<void> {
    await this.#atFirst((node) => node.service.keyValues.delete('shop', key, undefined, this.#options()));
    await this.operator.wait(REMOVED_MS);
  }

  /** The bucket takes only the objects of the chosen stores. */
  async backUp(isChosen: (store: Member) => boolean): Promise<void> {
    const { backups, members } = this.operator.cluster;
    backups.onWrite = async (name, _bytes, store) => {
      if (members.some((one) => !isChosen(one) && name.includes(one.storeName)))
        throw new BackupTargetError('UNREACHABLE', 'The bucket does not answer.');
      store();
    };
    await this.operator.backUp(0);
  }

  lastHas(key: string): boolean {
    return [...this.last.disk.durableRows()].some(([stored]) => plainKeyOf(stored) === key);
  }

  /** The keys that a restore of the latest moment gives, or its error. */
  async restored(): Promise<string> {
    const wanted = { kind: 'namespace', namespace: 'shop' } as const;
    const { plan, error } = await ask({ source: sourceOf(this.operator.cluster), wanted });
    if (!plan) return error;
    const keys: string[] = [];
    for await (const { key } of plan.rows.keys(plan.namespaces[0]!.from)) keys.push(key);
    await plan.rows.close();
    return keys.join();
  }

  async #atFirst(call: (node: MeridianNode) => Promise<unknown>): Promise<void> {
    const { cluster, requests } = this.operator;
    strictEqual((await this.operator.run(requests.ask(cluster.members[0]!, call))).kind, 'answered');
  }

  #options() {
    return this.operator.requests.options('strong');
  }
}
