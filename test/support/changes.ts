import type { PortableRecord } from '@meridian/server/node/service/replication';
import { ask } from './http.ts';

export interface StoreContents {
  /** The id of the store. */
  readonly store: string;
  /** The last sequence seen. */
  readonly upTo: number;
  /** By `namespace/key`. */
  readonly records: ReadonlyMap<string, PortableRecord>;
}

interface Page {
  readonly store: string;
  readonly changes: readonly { readonly sequence: number; readonly record: PortableRecord }[];
  readonly upTo: number;
  readonly isComplete: boolean;
}

const PAGE_SIZE = 1_000;

/** Reads everything in the store of a node with `/replicate/changes`. */
export async function contentsOf(url: string): Promise<StoreContents> {
  const records = new Map<string, PortableRecord>();
  for (let since = 0; ;) {
    const { status, body } = await ask(`${url}/replicate/changes?since=${since}&limit=${PAGE_SIZE}`);
    if (status !== 200) throw new Error(`/replicate/changes answers ${status}`);
    const page = body as unknown as Page;
    for (const { record } of page.changes) records.set(`${record.namespace}/${record.key}`, record);
    if (page.isComplete) return { store: page.store, upTo: page.upTo, records };
    since = page.upTo;
  }
}

/** A text that is equal for equal records, even if their writes arrived in another order. */
export function comparable({ vector, siblings, ledger = [] }: PortableRecord): string {
  const dots = [...siblings, ...ledger]
    .map(({ store, sequence, body, timeMs }) => `${store}:${sequence}:${timeMs}:${body}`)
    .sort();
  return JSON.stringify([Object.entries(vector).sort(([a], [b]) => (a < b ? -1 : 1)), dots]);
}

/** The keys whose records differ between two stores, or are missing in one. Each store removes deleted keys in its own time. */
export function differences(one: StoreContents, other: StoreContents): string[] {
  const keys = new Set([...one.records.keys(), ...other.records.keys()]);
  return [...keys].filter((key) => {
    const [left, right] = [one.records.get(key), other.records.get(key)];
    if (!hasValue(left) && !hasValue(right)) return false;
    return !left || !right || comparable(left) !== comparable(right);
  });
}

function hasValue(record: PortableRecord | undefined): boolean {
  return record?.siblings.some(({ body }) => body !== null) ?? false;
}
