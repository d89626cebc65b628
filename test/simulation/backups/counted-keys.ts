import { isDeepStrictEqual } from 'node:util';
import { countKeyChanges } from '@meridian/server/restore/plan/key-changes';
import type { RestorePlan } from '@meridian/server/restore/plan/restore-plan';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Operator } from './operator.ts';
import { callsOf } from './simulated-restore.ts';

/** The law: the counts of a plan are the difference between what clients list before and after `carryOut`. */
export async function judgeCounts(
  operator: Operator,
  plan: RestorePlan,
  carryOut: () => Promise<unknown>,
): Promise<void> {
  const cluster = callsOf(operator.cluster.members[0]!, operator.cluster, operator.requests);
  const prefix = 'prefix' in plan.wanted ? plan.wanted.prefix : '';
  const listed = async (name: string): Promise<ReadonlyMap<string, unknown>> => {
    const keys = new Map<string, unknown>();
    if (await cluster.settingsOf(name))
      for await (const { key, values } of cluster.list(name)) if (key.startsWith(prefix)) keys.set(key, values);
    return keys;
  };
  const said = await countKeyChanges(plan, { cluster, nowMs: operator.nowMs, signal: new AbortController().signal });
  const listings = [];
  for (const { into } of plan.namespaces) listings.push({ into, before: await listed(into) });
  await carryOut();
  await operator.settle();
  for (const { into, before } of listings) {
    const after = await listed(into);
    const both = [...before.keys()].filter((key) => after.has(key));
    const kept = both.filter((key) => isDeepStrictEqual(before.get(key), after.get(key))).length;
    const done = {
      added: after.size - both.length,
      overwritten: both.length - kept,
      removed: before.size - both.length,
      kept,
    };
    if (!isDeepStrictEqual(said.get(into), done))
      throw new InvariantBroken(
        22,
        `the plan of ${into} says ${JSON.stringify(said.get(into))}, not ${JSON.stringify(done)}`,
      );
  }
}
