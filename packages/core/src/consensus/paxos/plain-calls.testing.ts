import { EMPTY_VECTOR } from '../../record/causality/version-vector.ts';
import { isEditRejection } from '../../record/edits/edit-rejections.ts';
import { DELETE, type Mutation } from '../../record/mutation.ts';
import type { ChangeRequest, Condition } from './change.ts';
import type { PlainCall, PlainReply } from './linearizable.testing.ts';
import type { OperationResult } from './operation.ts';
import type { RegisterValue } from './register.ts';
import type { Verdict } from './verdict.ts';

const TTL_MS = 300;

/** What the core is asked for, where users make this call. */
export function requestOf(call: Exclude<PlainCall, { op: 'read' }>, idempotencyId: string | null): ChangeRequest {
  const condition: Condition =
    call.op === 'create'
      ? { kind: 'absent' }
      : call.op === 'replace'
        ? { kind: 'versions', versions: [call.version] }
        : { kind: 'always' };
  const ttlMs = 'expires' in call && call.expires ? TTL_MS : null;
  const mutation: Mutation =
    call.op === 'add'
      ? { kind: 'edit', edit: { kind: 'increment', by: call.by, max: call.max, ttlMs } }
      : 'token' in call
        ? { kind: 'put', value: { body: new TextEncoder().encode(call.token), contentType: 'text/plain', ttlMs } }
        : DELETE;
  return { mutation, condition, session: EMPTY_VECTOR, idempotencyId };
}

/** The result of one of the calls that were made together. */
export function toReadResult(result: OperationResult, at = 0): PlainReply | undefined {
  if (result.kind === 'unknown' || result.kind === 'reserved' || result.kind === 'declined') return undefined;
  if (result.kind === 'read')
    return { kind: 'read', version: result.value?.version ?? 0, found: tokenOf(result.value) };
  const { kind, version, existed, counter } = result.verdicts[at] as Verdict;
  if (kind === 'too-many-requests' || kind === 'superseded' || kind === 'forgotten' || kind === 'key-reused')
    return undefined;
  if (isEditRejection(kind) && kind !== 'out-of-bounds') throw new Error(`an increment of what is a number: ${kind}`);
  return { kind: kind === 'repeated' ? 'changed' : kind, version, found: counter ?? existed };
}

export function tokenOf(value: RegisterValue | null): string | null {
  return value?.body ? new TextDecoder().decode(value.body) : null;
}

export function valueText(value: RegisterValue | null): string {
  return value ? `${value.version} ${tokenOf(value)} of ${value.writer}` : 'nothing';
}
