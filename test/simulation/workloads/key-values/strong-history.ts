import { checkAllLinearizable } from '../../../histories/check.ts';
import { OBSERVATIONS } from '../../../histories/event.ts';
import { showOperation } from '../../../histories/explain.ts';
import { casRegisterModel } from '../../../histories/model.ts';
import { byKey, type Operation, operationsOf } from '../../../histories/operation.ts';
import { Recorder } from '../../../histories/recorder.ts';
import { checkTags } from '../../../histories/tags.ts';
import { versionOf } from '../../../histories/version-order.ts';
import { InvariantBroken } from '../../cluster/invariant-broken.ts';

/** Far more steps than the history of a correct run has ever taken. */
const STEPS_MAX = 4_000_000;

/** One operation of a client, as the history records it. */
export interface NewOperation {
  readonly f: 'read' | 'relaxed-read' | 'write' | 'create' | 'cas' | 'delete' | 'cas-delete';
  readonly key: string;
  readonly value?: unknown;
  readonly at: string;
  /** The value expires, so it may disappear at any time. */
  readonly expires?: boolean;
}

export interface PendingOperation {
  ok(value: unknown, tag?: string): void;
  /** A rejection because of the key's value tells what it holds. Any other rejection tells that nothing happened. */
  failed(code: string): void;
  unknown(): void;
}

/** Records what clients did to registers, and checks that one order of operations explains it (invariant 3). */
export class StrongHistory {
  readonly #recorder: Recorder;

  constructor(nowMs: () => number) {
    this.#recorder = new Recorder(nowMs);
  }

  get events() {
    return this.#recorder.events;
  }

  /**
   * Begins a create or a delete on a register of Attiya, Bar-Noy and Dolev, which can only read and write. If it succeeds it
   * counts as a write, whatever was there before. If it is rejected it counts as a read.
   */
  beginBlind({ key, value, at }: Omit<NewOperation, 'f'>): PendingOperation {
    const write = this.begin({ f: 'write', key, value, at });
    const rejection = this.begin(value === null ? { f: 'delete', key, at } : { f: 'create', key, value, at });
    return {
      ok: (result, tag) => {
        write.ok(result, tag);
        rejection.failed('DONE');
      },
      failed: (code) => {
        write.failed('REFUSED');
        rejection.failed(code);
      },
      unknown: () => {
        write.unknown();
        rejection.failed('UNKNOWN');
      },
    };
  }

  begin({ f, key, value, at, expires }: NewOperation): PendingOperation {
    // Each operation has its own process, so that its outcome is never taken for another's.
    const complete = this.#recorder.invoke(this.#recorder.newProcess(), { f, key, value: value ?? null, at });
    if (expires) this.#recorder.invoke(this.#recorder.newProcess(), { f: 'cas-delete', key, value, at: 'its expiry' });
    return {
      ok: (result, tag) => complete({ type: 'ok', value: result, tag }),
      failed: (code) => complete({ type: 'fail', error: code }),
      unknown: () => complete({ type: 'info' }),
    };
  }

  check(): void {
    const told = operationsOf(this.#recorder.events);
    const operations = [...told, ...told.flatMap((operation) => shownAgain(operation, told))];
    operations.sort((left, right) => left.calledAt - right.calledAt);
    for (const [key, ofKey] of byKey(operations)) checkVersions(key, ofKey);
    for (const { check, key, text } of [
      ...checkTags(operations),
      ...checkAllLinearizable(operations, casRegisterModel, { stepsMax: STEPS_MAX }),
    ])
      throw new InvariantBroken(3, `${key}, ${check}: ${text}`);
  }
}

/**
 * Writes whose values may show again after a delete without a context. It removes only what it has seen, and a concurrent value
 * that another one had replaced may then come back (docs/reference/merge-edge-cases.md).
 */
function shownAgain(
  { f, input, outcome, key, calledAt, returnedAt }: Operation,
  told: readonly Operation[],
): Operation[] {
  if (f !== 'write' || input !== null || outcome === 'failed') return [];
  const beside = told.filter(
    (other) =>
      other.key === key &&
      other.f === 'write' &&
      other.outcome !== 'failed' &&
      other.input !== null &&
      other.calledAt < returnedAt &&
      other.returnedAt > calledAt,
  );
  return beside.map((write) => ({
    ...write,
    outcome: 'open',
    calledAt: Math.max(calledAt, write.calledAt),
    returnedAt: Number.POSITIVE_INFINITY,
    returnedMs: Number.POSITIVE_INFINITY,
  }));
}

/** Checks the versions in results: a read sees no lower version than operations that ended before it began, and a change a higher one. */
function checkVersions(key: string, operations: readonly Operation[]): void {
  const named = operations.filter(
    ({ tag, f, outcome }) => outcome === 'ok' && f !== 'relaxed-read' && versionOf(tag) !== undefined,
  );
  const byReturn = [...named].sort((left, right) => left.returnedAt - right.returnedAt);
  let highest: Operation | undefined;
  let at = 0;
  for (const operation of named) {
    for (; at < byReturn.length; at++) {
      const other = byReturn[at] as Operation;
      if (other.returnedAt > operation.calledAt) break;
      if (!highest || (versionOf(other.tag) ?? 0) > (versionOf(highest.tag) ?? 0)) highest = other;
    }
    const version = versionOf(operation.tag) ?? 0;
    const least = highest ? (versionOf(highest.tag) ?? 0) + (operation.f === 'read' ? 0 : 1) : 0;
    if (highest && version < least)
      throw new InvariantBroken(
        3,
        `${key}: ${showOperation(operation)} is of version ${version}, after ${showOperation(highest)} of version ${versionOf(highest.tag)}`,
      );
  }
}

export function isObservationCode(code: string): boolean {
  return OBSERVATIONS.has(code);
}
