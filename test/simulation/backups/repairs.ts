import { isDeepStrictEqual } from 'node:util';
import { storeNameOf } from '@meridian/core/base/ids';
import type { Service } from '@meridian/server/node/service/service';
import { planRestore } from '@meridian/server/restore/plan/plan-restore';
import { type RestoredNamespace, restore } from '@meridian/server/restore/write/restore';
import { findUnrepairedKeys } from '@meridian/server/restore/write/unrepaired-keys';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Outcome } from '../kinds.ts';
import { Operator } from './operator.ts';
import { callsOf, SILENT, sourceOf, timeOf } from './simulated-restore.ts';

const LAW = 31;
const NAMESPACE = 'accounts';
const KEYS = Array.from({ length: 12 }, (_, at) => `k${at}`);
/** By then a write has reached every store. */
const SPREAD_MS = 400;

/** The values of each key that has any, with their expiry times. */
type State = ReadonlyMap<string, readonly string[]>;

/**
 * An operator deletes keys by mistake, and restores them to an earlier time while the application goes on. The law:
 * unless the restore names a key or a gap, the key has the value that it had at that time, or is left alone if it had
 * none. Even seeds have a continuous backup. Nodes may crash, and uploads fail, around that time.
 */
export async function runSeed(seed: number): Promise<Outcome> {
  const operator = new Operator(seed);
  const counts = { exact: 0, named: 0, gaps: 0 };
  const failure = await play(operator, counts).then(
    () => undefined,
    (error: Error) => ({
      message: error instanceof InvariantBroken ? error.message : `${error.stack}`,
      story: operator.story,
    }),
  );
  return { failure, counts };
}

async function play(operator: Operator, counts: Record<'exact' | 'named' | 'gaps', number>): Promise<void> {
  const { random, requests } = operator;
  const mode = random.pick(['eventual', 'strong'] as const);
  const transacts = mode === 'strong' && random.chance(0.5);
  const work = async (writes: number): Promise<void> => {
    for (let left = writes; left > 0; left--) await write(operator, transacts);
    await operator.wait(SPREAD_MS);
  };
  await operator.heal();
  const settings = { mode, keepDeletedSeconds: 1 };
  await operator.must(({ service }) => service.namespaces.put(NAMESPACE, settings, requests.options('quorum')));
  await work(12);
  await operator.wait(5_000);
  await operator.backUp(0);
  await work(random.below(6));
  await disturb(operator);
  const [wanted, atMs] = [await stateOf(operator), operator.nowMs];
  operator.tell('the time to restore');
  await operator.wait(random.pick([SPREAD_MS, 3_000]));
  await work(random.below(3));
  await disturb(operator);
  for (const key of KEYS.filter(() => random.chance(0.7)))
    await operator.must(({ service }) =>
      service.keyValues.delete(NAMESPACE, key, undefined, requests.options('strong')),
    );
  await work(random.below(3));
  await operator.wait(random.pick([0, 4_000]));
  await disturb(operator);
  operator.bucketFails = () => false;
  if (random.chance(0.9)) await operator.backUp(0);
  const before = await stateOf(operator);
  const named = await restoreKeys(operator, atMs, random.chance(0.3));
  await operator.wait(SPREAD_MS);
  const after = await stateOf(operator);
  counts.gaps += named ? 0 : 1;
  for (const key of named ? KEYS : []) {
    counts[named?.has(key) ? 'named' : 'exact'] += 1;
    const right = wanted.get(key) ?? before.get(key);
    if (!named?.has(key) && !isDeepStrictEqual(after.get(key), right))
      throw new InvariantBroken(
        LAW,
        `a restore leaves ${key} at ${after.get(key)?.join()} instead of ${right?.join()}, and does not name it`,
      );
  }
}

/** A node restarts, or the bucket begins to fail for one store. */
async function disturb(operator: Operator): Promise<void> {
  const { cluster, random } = operator;
  const member = random.pick(cluster.members);
  if (random.chance(0.15)) operator.bucketFails = ({ store }) => storeNameOf(store) === member.storeName;
  if (random.chance(0.8)) return;
  operator.stop([member]);
  await operator.wait(random.pick([100, 5_000]));
  await operator.settle();
}

async function write(operator: Operator, transacts: boolean): Promise<void> {
  const { random, requests } = operator;
  const [key, other] = random.shuffled(KEYS) as [string, string];
  const value = { body: Buffer.from(String(requests.next())), contentType: 'application/json', ttlSeconds: null };
  const options = requests.options('quorum');
  const calls: Record<string, (service: Service) => Promise<unknown>> = {
    put: ({ keyValues }) => keyValues.put(NAMESPACE, key, value, undefined, options),
    delete: ({ keyValues }) => keyValues.delete(NAMESPACE, key, undefined, options),
    increment: ({ keyValues }) => keyValues.edit(NAMESPACE, key, { kind: 'increment', by: 1_000 }, options),
    touch: async ({ keyValues }) => {
      if ((await keyValues.get(NAMESPACE, key, options)).values.length > 0)
        await keyValues.edit(NAMESPACE, key, { kind: 'touch', ttlMs: 3_600_000 }, options);
    },
    transaction: ({ transactions }) =>
      transactions.run(
        NAMESPACE,
        { operations: [key, other].map((one) => ({ key: one, action: { kind: 'put', value } })) },
        options,
      ),
  };
  const name = random.pick(['put', 'put', 'delete', 'increment', 'touch', transacts ? 'transaction' : 'put']);
  operator.tell(`${name} ${key} ${other} ${value.body.toString()}`);
  await operator.must(({ service }) => calls[name]!(service));
}

async function stateOf(operator: Operator): Promise<State> {
  const { items } = await operator.must(({ service }) =>
    service.listing.list(NAMESPACE, { prefix: '', limit: KEYS.length }, operator.requests.options('quorum')),
  );
  const textOf = ({ body, expiresAtMs }: (typeof items)[number]['values'][number]): string =>
    `${Buffer.from(body).toString()} until ${expiresAtMs}`;
  return new Map(items.map(({ key, values }) => [key, values.map(textOf).sort()]));
}

/** Returns the keys that the restore names, or `undefined` if it reports a gap. */
async function restoreKeys(
  operator: Operator,
  atMs: number,
  replace: boolean,
): Promise<ReadonlySet<string> | undefined> {
  const { cluster, requests } = operator;
  const context = { cluster: callsOf(cluster.members[0]!, cluster, requests), observer: SILENT };
  const wanted = { kind: 'keys', namespace: NAMESPACE, prefix: 'k', replace } as const;
  const plan = await planRestore(sourceOf(cluster, atMs), wanted, context);
  let keptKeys: readonly string[] = [];
  const onRestored = async ({ counts }: RestoredNamespace): Promise<void> => {
    keptKeys = counts.keptKeys ?? [];
  };
  try {
    await restore(plan, { ...context, time: timeOf(cluster), confirm: async () => {}, onRestored });
    const named = await Array.fromAsync(findUnrepairedKeys(plan, keptKeys, context), ({ key }) => key);
    operator.tell(`the restore names ${named.join()}; gap: ${plan.uncertainty?.gap}`);
    return plan.uncertainty?.gap ? undefined : new Set(named);
  } finally {
    await plan.rows.close();
  }
}
