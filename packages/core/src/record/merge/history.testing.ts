import * as fc from 'fast-check';
import type { Sequence, StoreId } from '../../base/ids.ts';
import { type Context, contextOfOneSibling } from '../causality/context.ts';
import { type Dot, dotText, sameDot } from '../causality/dot.ts';
import { covers, EMPTY_VECTOR } from '../causality/version-vector.ts';
import type { Sibling, VersionedRecord } from '../entries/record.ts';
import { contextAfterWrite } from '../view/contexts.ts';
import type { LedgerPolicy } from './ledger.ts';
import { mergeRecords } from './merge.ts';
import { updateRecord } from './update.ts';

export const REPLICAS = 4;

/** One thing that happens to one key, at one of a few replicas. */
export type Step =
  /** `read` picks one of the contexts that were returned so far; without it the write is blind. */
  | {
      readonly kind: 'write';
      readonly at: number;
      readonly isDelete: boolean;
      readonly read: number | undefined;
      readonly wallMs: number;
      readonly skip: number;
    }
  /** With `shown`, the client sees only one of several values. */
  | { readonly kind: 'read'; readonly at: number; readonly shown: number | undefined }
  | { readonly kind: 'merge'; readonly from: number; readonly to: number };

const replica = fc.nat({ max: REPLICAS - 1 });
/** Clocks that differ widely, and are often equal. */
const wallMs = fc.oneof(fc.nat({ max: 5 }), fc.nat({ max: 5_000 }));
const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant('write' as const),
      at: replica,
      isDelete: fc.nat({ max: 3 }).map((drawn) => drawn === 0),
      read: fc.option(fc.nat(), { nil: undefined }),
      wallMs,
      // A store numbers the writes of all its keys: those of one key leave gaps.
      skip: fc.nat({ max: 2 }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant('read' as const),
      at: replica,
      shown: fc.option(fc.nat(), { nil: undefined }),
    }),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant('merge' as const), from: replica, to: replica }) },
);
export const history: fc.Arbitrary<readonly Step[]> = fc.array(step, { maxLength: 60, size: 'max' });

interface Seen {
  readonly context: Context;
  readonly names: ReadonlySet<string>;
}

export interface KnownWrite {
  readonly name: string;
  readonly sibling: Sibling;
  /** All writes that its writer had seen, where it was taken or elsewhere. */
  readonly heard: ReadonlySet<string>;
}

/** The outcome of a history, as the records hold it and as the oracle, which keeps every write with all its past, has it. */
export interface Outcome {
  readonly records: readonly (VersionedRecord | undefined)[];
  /** Every state of every replica on the way. */
  readonly states: readonly VersionedRecord[];
  readonly writes: readonly KnownWrite[];
  /** By replica: the names of all writes that it knows of. */
  readonly seen: readonly ReadonlySet<string>[];
  /** By name of a write: all that it had seen. */
  readonly pasts: ReadonlyMap<string, ReadonlySet<string>>;
}

export function play(steps: readonly Step[], ledgerPolicy?: LedgerPolicy): Outcome {
  const records = new Array<VersionedRecord | undefined>(REPLICAS).fill(undefined);
  const seen = Array.from({ length: REPLICAS }, () => new Set<string>());
  const sequences = new Array<number>(REPLICAS).fill(0);
  const pasts = new Map<string, ReadonlySet<string>>();
  const states: VersionedRecord[] = [];
  const writes: KnownWrite[] = [];
  const contexts: Seen[] = [];

  function write({ at, isDelete, read, wallMs, skip }: Step & { kind: 'write' }): void {
    const given = read === undefined ? undefined : contexts[read % contexts.length];
    const own = given?.context.extraDot;
    // Who takes a write sees to it that what its context names is known there.
    if (own && !covers(records[at]?.vector ?? EMPTY_VECTOR, own)) merge(stores.indexOf(own.store), at);
    const sequence = (sequences[at] as number) + 1 + skip;
    sequences[at] = sequence;
    const dot: Dot = { store: storeOf(at), sequence: sequence as Sequence };
    const value = { body: isDelete ? null : bodyOf(dot), contentType: '', expiresAtMs: null, session: EMPTY_VECTOR };
    const before = records[at];
    const after = updateRecord(before, given?.context, value, dot, wallMs, ledgerPolicy);
    records[at] = after;
    const known = seen[at] as Set<string>;
    const heard = new Set(given?.names ?? known);
    // Where the last writer wins, a write replaces only what has come here.
    const past = new Set([...heard].filter((name) => !ledgerPolicy || known.has(name)));
    // Every write replaces the tombstones of its replica, and so has seen what they had.
    const deletes = (before?.siblings ?? []).filter(({ body }) => body === null).map(({ dot: held }) => dotText(held));
    for (const name of deletes) for (const seenBefore of [name, ...(pasts.get(name) ?? [])]) past.add(seenBefore);
    const sibling = after.siblings.find((one) => sameDot(one.dot, dot)) as Sibling;
    writes.push({ name: dotText(dot), sibling, heard });
    pasts.set(dotText(dot), past);
    for (const name of past) known.add(name);
    known.add(dotText(dot));
    contexts.push({ context: contextAfterWrite(after, given?.context, dot), names: new Set([...past, dotText(dot)]) });
  }

  function read({ at, shown }: Step & { kind: 'read' }): void {
    const vector = records[at]?.vector ?? EMPTY_VECTOR;
    const names = new Set(seen[at]);
    const live = records[at]?.siblings.filter(({ body }) => body !== null) ?? [];
    if (shown === undefined || live.length < 2 || ledgerPolicy) {
      contexts.push({ context: { vector }, names });
      return;
    }
    const one = live[shown % live.length] as Sibling;
    const name = dotText(one.dot);
    contexts.push({ context: contextOfOneSibling(one), names: new Set([name, ...(pasts.get(name) ?? [])]) });
  }

  function merge(from: number, to: number): void {
    const incoming = records[from];
    if (incoming) records[to] = mergeRecords(records[to], incoming).record;
    for (const name of seen[from] ?? []) seen[to]?.add(name);
  }

  for (const next of steps) {
    if (next.kind === 'write') write(next);
    else if (next.kind === 'read') read(next);
    else merge(next.from, next.to);
    const touched = records[next.kind === 'merge' ? next.to : next.at];
    if (touched && next.kind !== 'read') states.push(touched);
  }
  return { records, states, writes, seen, pasts };
}

/** What the oracle expects to stand side by side: the writes known there that no other write known there had seen. */
export function maximal(seen: ReadonlySet<string>, pasts: ReadonlyMap<string, ReadonlySet<string>>): readonly string[] {
  const superseded = new Set([...seen].flatMap((name) => [...(pasts.get(name) ?? [])]));
  return [...seen].filter((name) => !superseded.has(name)).sort();
}

const stores = Array.from({ length: REPLICAS }, (_none, at) => storeOf(at));

export function storeOf(at: number): StoreId {
  return `store-${at}.a${at}` as StoreId;
}

/** A body that tells whose it is. */
export function bodyOf(dot: Dot): Uint8Array {
  return Uint8Array.from(dotText(dot), (character) => character.charCodeAt(0));
}

export function namesOf(record: VersionedRecord | undefined): readonly string[] {
  return (record?.siblings ?? []).map(({ dot }) => dotText(dot)).sort();
}
