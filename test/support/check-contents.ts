import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { covers } from '@meridian/core/record/causality/version-vector';
import type { PortableRecord } from '@meridian/server/node/service/replication';
import type { StoreContents } from './changes.ts';
import type { AttemptedWrite } from './load.ts';

/**
 * Compares the contents of a store with the attempted writes. Returns one line for each fault.
 *
 * - An acknowledged value must be there, unless a write that had seen it may have replaced it. Deletes leave nothing for long.
 * - A write must not be there if an acknowledged write had seen it.
 * - A value must not be there if its write was rejected or never attempted.
 */
export function faultsIn(contents: StoreContents, attempts: readonly AttemptedWrite[]): string[] {
  const byKey = Map.groupBy(attempts, ({ key }) => key);
  return [...byKey].flatMap(([key, ofKey]) => faultsOfKey(key, ofKey, contents.records.get(`default/${key}`)));
}

function faultsOfKey(key: string, attempts: readonly AttemptedWrite[], record: PortableRecord | undefined): string[] {
  const present = new Set((record?.siblings ?? []).map(({ store, sequence }) => `${store}:${sequence}`));
  const vector = new Map(Object.entries(record?.vector ?? {})) as Map<StoreId, Sequence>;
  const faults: string[] = [];
  for (const one of attempts) {
    if (one.outcome !== 'acknowledged' || !one.dot) continue;
    const name = `${one.dot.store}:${one.dot.sequence}`;
    if (record && !covers(vector, one.dot)) faults.push(`${key}: ${describeWrite(one)} is not in the version vector`);
    const superseding = attempts.filter(
      (other) => other !== one && other.outcome !== 'refused' && maySupersede(other, one),
    );
    if (present.has(name)) {
      const known = superseding.find(({ outcome }) => outcome === 'acknowledged');
      if (known)
        faults.push(`${key}: ${describeWrite(one)} is still there, although ${describeWrite(known)} replaced it`);
    } else if (superseding.length === 0 && one.value !== null)
      faults.push(`${key}: ${describeWrite(one)} is lost: no write replaced it`);
  }
  return [...faults, ...unexpectedValues(key, attempts, record)];
}

function maySupersede(later: AttemptedWrite, earlier: AttemptedWrite): boolean {
  if (!earlier.dot) return false;
  return later.past ? covers(later.past, earlier.dot) : later.outcome === 'unknown';
}

function unexpectedValues(
  key: string,
  attempts: readonly AttemptedWrite[],
  record: PortableRecord | undefined,
): string[] {
  const possible = new Set(attempts.filter(({ outcome }) => outcome !== 'refused').map(({ value }) => value));
  return (record?.siblings ?? [])
    .map(({ body }) => (body === null ? null : (JSON.parse(Buffer.from(body, 'base64').toString()) as string)))
    .filter((value) => !possible.has(value))
    .map((value) => `${key}: ${value} is there, although its write was refused or never attempted`);
}

function describeWrite({ value, region, level, dot }: AttemptedWrite): string {
  return `${value === null ? 'the delete' : value} at ${region} (${level}, ${dot?.store}:${dot?.sequence})`;
}
