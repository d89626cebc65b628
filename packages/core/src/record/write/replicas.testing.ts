import type { Sequence, StoreId } from '../../base/ids.ts';
import type { Context } from '../causality/context.ts';
import { EMPTY_VECTOR } from '../causality/version-vector.ts';
import { decodeRecord, encodeRecord } from '../codec/record-codec.ts';
import type { Edit } from '../edits/edit.ts';
import type { VersionedRecord } from '../entries/record.ts';
import { ReleasedWriter } from '../legacy/writer.testing.ts';
import { mergeRecords } from '../merge/merge.ts';
import { NO_COMPRESSION } from '../values/compressed-value.testing.ts';
import { type Compression, decompressed } from '../values/compressed-value.ts';
import type { ObjectType } from '../values/object-types.ts';
import { contextOfWholeRecord } from '../view/contexts.ts';
import { hiddenValues } from '../view/hidden-values.ts';
import { KeyView } from '../view/key-view.ts';
import { shownValues, type WholeValue } from '../view/whole-values.ts';
import { RecordWriter } from './record-writer.ts';

/** What a client does at one replica. */
export type Act = (writer: RecordWriter | ReleasedWriter, nowMs: number) => unknown;

export const jsonOf = (value: unknown): Buffer =>
  Buffer.from(typeof value === 'string' ? value : JSON.stringify(value));

export function put(value: unknown, ttlMs?: number, context?: Context, contentType = 'application/json'): Act {
  return (writer, nowMs) =>
    writer.overwrite(context, {
      body: jsonOf(value),
      contentType,
      expiresAtMs: ttlMs === undefined ? null : nowMs + ttlMs,
      session: EMPTY_VECTOR,
    });
}

export function remove(context?: Context): Act {
  return (writer) =>
    writer.overwrite(context, { body: null, contentType: '', expiresAtMs: null, session: EMPTY_VECTOR });
}

const edit =
  (made: Edit): Act =>
  (writer) =>
    writer.edit(made);
export const merge = (
  patch: unknown,
  more: { create?: boolean; removeWith?: string; ttlMs?: number; type?: ObjectType } = {},
) => edit({ kind: 'merge', patch: jsonOf(patch), ...more });
export const touch = (ttlMs: number | null) => edit({ kind: 'touch', ttlMs });
export const add = (by: number | object, more: { ttlMs?: number; type?: ObjectType } = {}) =>
  edit(
    typeof by === 'number'
      ? { kind: 'increment', by, ...more }
      : { kind: 'increment-fields', steps: jsonOf(by), ...more },
  );
export const hset = (fields: object) => merge(fields, { create: true, type: 'hash' });
export const sadd = (member: string) => merge({ [member]: true }, { create: true, type: 'set' });
export const srem = (member: string) => merge({ [member]: null }, { type: 'set' });

/** Three replicas of one key. They keep their records as bytes, and share a clock that each write moves on by a millisecond. */
export class Replicas {
  nowMs = 1_000;
  /** Set it to make the records that release 0.3.0 has left on disks. */
  writesReleased = false;
  readonly bytes: (Uint8Array | undefined)[] = [undefined, undefined, undefined];
  readonly #sequences = [0, 0, 0];
  readonly #isLww: boolean;
  readonly #compression: Compression;

  constructor(isLww = false, compression = NO_COMPRESSION) {
    this.#isLww = isLww;
    this.#compression = compression;
  }

  record(at = 0): VersionedRecord | undefined {
    const bytes = this.bytes[at];
    return bytes && decodeRecord(bytes);
  }

  context(at = 0): Context {
    return contextOfWholeRecord(this.record(at));
  }

  /** Returns what the last act returned. */
  write(at: number, ...acts: readonly Act[]): unknown {
    let outcome: unknown;
    for (const act of acts) {
      const writer = new (this.writesReleased ? ReleasedWriter : RecordWriter)(this.record(at), {
        firstDot: { store: `store${at}.a` as StoreId, sequence: ((this.#sequences[at] as number) + 1) as Sequence },
        wallMs: ++this.nowMs,
        session: EMPTY_VECTOR,
        ledgerPolicy: this.#isLww ? { keepMs: 1_000_000 } : undefined,
        compression: this.#compression,
      });
      outcome = act(writer, this.nowMs);
      this.#sequences[at] = (this.#sequences[at] as number) + writer.dotsUsed;
      this.bytes[at] = writer.record && encodeRecord(writer.record);
    }
    return outcome;
  }

  send(from: number, to: number): void {
    const incoming = this.record(from);
    if (!incoming) return;
    const { record, changed, equalsIncoming } = mergeRecords(this.record(to), incoming);
    if (changed) this.bytes[to] = equalsIncoming ? this.bytes[from] : encodeRecord(record);
  }

  heal(): void {
    for (const [from, to] of [
      [1, 0],
      [2, 0],
      [0, 1],
      [0, 2],
    ] as const)
      this.send(from, to);
  }

  get #showing() {
    return { nowMs: this.nowMs, isLww: this.#isLww, decompress: this.#compression.decompress };
  }

  shown(at = 0): readonly WholeValue[] {
    return shownValues(this.record(at), this.#showing).map((value) =>
      decompressed(value, this.#compression.decompress),
    );
  }

  values(at = 0): unknown[] {
    return this.shown(at).map(parsed);
  }

  /** What the ledger lists. */
  hidden(at = 0): unknown[] {
    const record = this.record(at) as VersionedRecord;
    const values = [
      ...hiddenValues(new KeyView(record, this.#showing)),
      ...record.ledger.map(({ sibling }) => sibling),
    ];
    return values.map((value) => parsed(decompressed(value, this.#compression.decompress)));
  }
}

function parsed({ body }: { readonly body: Uint8Array | null }): unknown {
  return JSON.parse(Buffer.from(body ?? []).toString());
}
