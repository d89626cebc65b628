import { type RecordKey, recordKey } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Store } from '../../ports/store.ts';

type Parts<Whole> = unknown extends Whole
  ? unknown
  : Whole extends (...args: infer Args) => infer Result
    ? (...args: Args) => Parts<Result>
    : Whole extends string
      ? string
      : Whole extends number
        ? number
        : Whole extends Promise<infer Result>
          ? Promise<Parts<Result>>
          : { readonly [Name in keyof Whole]?: Parts<Whole[Name]> };

/** Stands in for the dependencies of a part of the node, with only the members that a test needs. Ids may be plain texts and numbers. */
export function stub<Whole>(parts: NoInfer<Parts<Whole>>): Whole {
  return parts as Whole;
}

/** A clock that a test sets, for code that starts no timers. */
export function manualClock(nowMs = 0): Clock & { nowMs: number } {
  const reject = (): never => {
    throw new Error('a manual clock has no timers');
  };
  const clock = { nowMs, wallMs: () => clock.nowMs, monotonicMs: () => clock.nowMs, timer: reject, soon: reject };
  return clock;
}

export const SILENT_LOG = stub<Log>({ debug: () => {}, info: () => {}, warn: () => {}, error: () => {} });

/** A key as a store has it, in the first generation of a namespace. */
export const storedKey = (key: string, namespace = 'default'): RecordKey =>
  recordKey(namespaceIdFor(namespace, 1), key);

export function putRow(store: Store, key: RecordKey, record: Uint8Array): Promise<void> {
  return store.update([key], () => ({ writes: [{ key, record }], result: undefined }));
}
