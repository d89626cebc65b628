import { MalformedBytes } from '@meridian/core/base/bytes';
import type { RecordKey } from '@meridian/core/base/ids';
import { decodeRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import type { RegisterState } from '@meridian/core/consensus/paxos/register';
import type { VersionedRecord } from '@meridian/core/record/entries/record';
import type { Decide, RecordWrite, Store, UpdateView } from '@meridian/server/ports/store';
import { decodedRecord } from './decoded.ts';
import type { Member } from './member.ts';

/** Called with every write that a store decides, and again once it is durable. */
export interface StoreWatcher {
  /** Whether the other functions, except for `onUpdate`, are called for this key. By default they are. */
  follows?(key: RecordKey): boolean;
  onDecision?(member: Member, key: RecordKey, before: VersionedRecord | undefined, after: VersionedRecord): void;
  onDurable?(member: Member, key: RecordKey, record: VersionedRecord): void;
  /** A store decides to remove a record. */
  onRemoval?(member: Member, key: RecordKey, before: VersionedRecord): void;
  /** The record was removed. */
  onRemoved?(key: RecordKey, before: VersionedRecord): void;
  onRegisterDurable?(member: Member, key: RecordKey, state: RegisterState): void;
  /** Whether a new layout has other replicas for the key, so that its removal from this store means nothing. */
  hasMovedAway?(member: Member, key: RecordKey, held: Uint8Array | undefined): boolean;
  onRegisterRemoved?(member: Member, key: RecordKey, before: RegisterState): void;
  /** For a watcher that has to know which decisions were committed, and what a store held when it wrote nothing. */
  onUpdate?(member: Member, keys: readonly RecordKey[]): UpdateWatcher;
}

/** Follows one update of a store. A shared store may decide it several times, and only the last decision counts. */
export interface UpdateWatcher {
  onView(view: UpdateView): void;
  onWrite(view: UpdateView, write: RecordWrite): void;
  onCommitted(): void;
}

const NOTHING = new Uint8Array();

/** `undefined` if a test has corrupted the record. */
function undamaged(record: Uint8Array): VersionedRecord | undefined {
  try {
    return decodedRecord(record);
  } catch (error) {
    if (error instanceof MalformedBytes) return undefined;
    throw error;
  }
}

/** Makes a store report its writes to a watcher. An oracle cannot learn enough from responses to clients. */
export function watchStore(store: Store, member: Member, watcher: StoreWatcher): void {
  const isFollowed = ({ key }: { readonly key: RecordKey }): boolean => watcher.follows?.(key) ?? true;
  store.onCommit(({ rows }) => {
    for (const { key, record } of rows.filter(isFollowed))
      if (!isRegisterBytes(record)) watcher.onDurable?.(member, key, decodedRecord(record));
  });
  const update = store.update.bind(store);
  store.update = async <Result>(keys: readonly RecordKey[], decide: Decide<Result>): Promise<Result> => {
    let registers: RecordWrite[] = [];
    const removed = new Map<RecordKey, VersionedRecord>();
    const removedRegisters = new Map<RecordKey, RegisterState>();
    const following = watcher.onUpdate?.(member, keys);
    const result = await update(keys, (view) => {
      following?.onView(view);
      const decision = decide(view);
      for (const write of decision.writes) following?.onWrite(view, write);
      const writes = decision.writes.filter(isFollowed);
      registers = writes.filter(({ record }) => record !== null && isRegisterBytes(record));
      removed.clear();
      removedRegisters.clear();
      for (const { key, record } of writes) {
        const held = view.record(keys.indexOf(key));
        if (record === null && watcher.hasMovedAway?.(member, key, held)) continue;
        if (isRegisterBytes(record ?? held ?? NOTHING)) {
          if (!record && held) removedRegisters.set(key, decodeRegister(held));
          continue;
        }
        const before = held && undamaged(held);
        if (record) watcher.onDecision?.(member, key, before, decodedRecord(record));
        else if (before) {
          watcher.onRemoval?.(member, key, before);
          removed.set(key, before);
        }
      }
      return decision;
    });
    following?.onCommitted();
    for (const [key, before] of removed) watcher.onRemoved?.(key, before);
    for (const [key, before] of removedRegisters) watcher.onRegisterRemoved?.(member, key, before);
    // Not from the rows of a commit: if one commit holds two acceptances of a register, its row shows only the second.
    for (const { key, record } of registers)
      if (record) watcher.onRegisterDurable?.(member, key, decodeRegister(record));
    return result;
  };
}
