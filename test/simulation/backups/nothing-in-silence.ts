import { isDeepStrictEqual } from 'node:util';
import { isSamePlacement, type Placement } from '@meridian/core/cluster/placement/layout';
import { explainBackupErrors } from '@meridian/server/cli/backup/backup-reports';
import { renderNamespace } from '@meridian/server/http/routes/namespaces/render-namespace';
import type { NamespaceChange } from '@meridian/server/node/service/namespaces';
import { RestoreInterrupted, RestoreRejected } from '@meridian/server/restore/contract/restore-errors';
import { planRestore } from '@meridian/server/restore/plan/plan-restore';
import type { RestorePlan, WantedRestore } from '@meridian/server/restore/plan/restore-plan';
import type { BackupSource } from '@meridian/server/restore/read/read-backup';
import { type RestoredNamespace, restore } from '@meridian/server/restore/write/restore';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import { untilChanged } from '../cluster/waits.ts';
import { judgeCounts } from './counted-keys.ts';
import { Operator } from './operator.ts';
import { callsOf, SILENT, sourceOf, timeOf } from './simulated-restore.ts';

/* The law that a restore leaves out nothing that the backup has, and changes nothing but keys, unless its plan and its result say so. */

const LAW = 22;
const VALUE = { body: Buffer.from('kept'), contentType: 'text/plain', ttlSeconds: null };
const KEYS = ['a', 'b', 'c'];
const NAMES = ['default', 'customers', 'orders'];
const [AMERICA, EUROPE]: readonly Placement[] = [{ 'us-east': 1 }, { 'eu-central': 1 }];
const CHANGES: readonly NamespaceChange[] = [
  { quotaBytes: 1_000_000 },
  { defaultTtlSeconds: 3_600 },
  { conflict: 'lww' },
  { ledgerKeepSeconds: 60 },
  { keepDeletedSeconds: 60 },
  { atomicOnly: true },
];
/** An operator gives up if the advice of this many rejections has not helped. */
const REJECTIONS_MAX = 2;

/** Backs a cluster up. Then it is either changed and restored, or lost and rebuilt. */
export async function playSilentChanges(operator: Operator, seed: number): Promise<void> {
  const { random } = operator;
  await operator.heal();
  await change(operator, 'customers', { ...someChanges(operator), placement: AMERICA });
  await change(operator, 'orders', { mode: 'strong' });
  for (const name of NAMES) for (const key of KEYS) await put(operator, name, key);
  await operator.wait(5_000);
  await operator.backUp(0);
  const source = sourceOf(operator.cluster, operator.nowMs);
  await (random.chance(0.4) ? restoreOverChanged(operator, source) : rebuild(operator, source, seed));
}

async function restoreOverChanged(operator: Operator, source: BackupSource): Promise<void> {
  const { cluster, random } = operator;
  await change(operator, 'customers', { quotaBytes: null, defaultTtlSeconds: null, ...someChanges(operator) });
  if (random.chance(0.7)) {
    await change(operator, 'customers', { placement: EUROPE });
    await operator.wait(1_000);
    const isStable = () => cluster.members.every(({ process }) => process?.node.layoutProgress.phase === 'stable');
    await operator.run(untilChanged(cluster, isStable));
  }
  await restoreAndJudge(operator, source, { kind: 'namespace', namespace: 'customers' });
  await ensureKeys(operator, ['customers']);
  await operator.end();
}

async function rebuild(former: Operator, source: BackupSource, seed: number): Promise<void> {
  const { random } = former;
  const operator = new Operator(seed + 1);
  operator.tell = (line) => former.tell(line);
  await operator.wait(former.cluster.time.nowMs);
  await operator.heal();
  // A new cluster defines `default` before it agrees on its layout. That change must not be taken for the restore's.
  await operator.must(({ service }) => service.layout.agreed(operator.requests.options('strong')));
  const intrude = async (): Promise<void> => {
    const name = random.pick(NAMES);
    if (!settingsOf(operator).has(name)) {
      await change(operator, name, {});
      // This gives it the id that a restore would have given it.
      if (random.chance(0.5)) {
        await operator.must(({ service }) => service.drops.drop(name, operator.requests.options('strong')));
        await change(operator, name, {});
      }
    }
    operator.tell(`a monitor writes to ${name}`);
    await put(operator, name, 'probe');
  };
  if (random.chance(0.5)) {
    operator.tell('a restore of everything is interrupted');
    await restoreAndJudge(operator, source, { kind: 'all' }, random.below(NAMES.length)).catch((error: unknown) => {
      if (!(error instanceof RestoreInterrupted)) throw error;
    });
  }
  if (random.chance(0.8)) await intrude();
  await followAdvice(operator, source, { kind: 'all', resumes: random.chance(0.3) }, REJECTIONS_MAX);
  await ensureKeys(operator, NAMES);
  await operator.end();
}

/** Restores everything, and adds the first flags that a rejection names. */
async function followAdvice(
  operator: Operator,
  source: BackupSource,
  wanted: WantedRestore,
  left: number,
): Promise<void> {
  try {
    await restoreAndJudge(operator, source, wanted).catch((error: unknown) => {
      if (error instanceof RestoreRejected) explainBackupErrors('main', {})(error);
      throw error;
    });
  } catch (error) {
    const [, flags] = /add ((?:--\w+ ?)+)/.exec(String(error)) ?? [];
    if (flags === undefined || error instanceof InvariantBroken) throw error;
    if (left === 0) throw new InvariantBroken(LAW, `the advice leads nowhere: ${String(error)}`);
    operator.tell(`the operator adds ${flags}`);
    const added = {
      ...(flags.includes('--resume') && { resumes: true }),
      ...(flags.includes('--replace') && { replaces: true }),
    };
    await followAdvice(operator, source, { ...wanted, ...added }, left - 1);
  }
}

/** The connection breaks once `endsAfter` namespaces are restored. */
export async function restoreAndJudge(
  operator: Operator,
  source: BackupSource,
  wanted: WantedRestore,
  endsAfter?: number,
): Promise<void> {
  const results: RestoredNamespace[] = [];
  const calls = callsOf(operator.cluster.members[0]!, operator.cluster, operator.requests);
  const write: typeof calls.write = (...args) =>
    results.length === endsAfter ? Promise.reject(new Error('the connection breaks')) : calls.write(...args);
  const context = { cluster: { ...calls, write }, observer: SILENT };
  const before = settingsOf(operator);
  const plan = await planRestore(source, wanted, context);
  const onRestored = async (result: RestoredNamespace) => void results.push(result);
  try {
    await judgeCounts(operator, plan, () =>
      restore(plan, { ...context, time: timeOf(operator.cluster), confirm: async () => {}, onRestored }),
    );
  } finally {
    await plan.rows.close();
  }
  for (const [name, after] of settingsOf(operator)) judgeSettings(name, before.get(name), after, plan, results);
}

type Settings = Readonly<Record<string, unknown>>;

function judgeSettings(
  name: string,
  before: Settings | undefined,
  after: Settings,
  { namespaces }: RestorePlan,
  results: readonly RestoredNamespace[],
): void {
  if (!before) return;
  if (!isSamePlacement(before.placement as Placement, after.placement as Placement))
    throw new InvariantBroken(LAW, `a restore moves ${name} to ${JSON.stringify(after.placement)}`);
  const changed = Object.keys({ ...before, ...after }).filter((one) => !isDeepStrictEqual(before[one], after[one]));
  for (const report of [namespaces.find(({ into }) => into === name), results.find((one) => one.namespace === name)]) {
    const said = report?.changes.map(({ setting }) => setting) ?? [];
    if (!isDeepStrictEqual(new Set(said), new Set(changed)))
      throw new InvariantBroken(LAW, `a restore changes [${changed.join()}] of ${name}, and says [${said.join()}]`);
  }
}

async function ensureKeys(operator: Operator, names: readonly string[]): Promise<void> {
  await operator.settle();
  for (const name of names) {
    const { items } = await operator.must(({ service }) =>
      service.listing.list(name, { prefix: '', limit: 100 }, operator.requests.options('quorum')),
    );
    if (!KEYS.every((key) => items.some((item) => item.key === key)))
      throw new InvariantBroken(LAW, `a restore has succeeded, and ${name} lacks keys of the backup`);
  }
}

/** The settings of each namespace, as the API shows them. */
function settingsOf({ cluster }: Operator): ReadonlyMap<string, Settings> {
  const { service } = cluster.members[0]!.process!.node;
  const all = service.namespaces.all();
  return new Map(all.map((namespace) => [namespace.name, renderNamespace(namespace, service) as Settings]));
}

function someChanges({ random }: Operator): NamespaceChange {
  return Object.assign({}, ...CHANGES.filter(() => random.chance(0.3))) as NamespaceChange;
}

async function change(operator: Operator, name: string, settings: NamespaceChange): Promise<void> {
  operator.tell(`${name} gets ${JSON.stringify(settings)}`);
  await operator.must(({ service }) => service.namespaces.put(name, settings, operator.requests.options('quorum')));
}

async function put(operator: Operator, name: string, key: string): Promise<void> {
  await operator.must(({ service }) =>
    service.keyValues.put(name, key, VALUE, undefined, operator.requests.options('quorum')),
  );
}
