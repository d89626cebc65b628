import { type StoreId, type StoreName, storeNameOf } from '../../base/ids.ts';
import { EMPTY_VECTOR } from '../../record/causality/version-vector.ts';
import type { Edit } from '../../record/edits/edit.ts';
import { DELETE, type Mutation, type ValueToStore } from '../../record/mutation.ts';
import type { Ballot, ProposerId } from './ballot.ts';
import type { ChangeRequest } from './change.ts';
import type { Members, PaxosReply, ReportedState } from './messages.ts';
import type { Operation, Transition } from './operation.ts';
import { onReplies } from './proposer.ts';
import type { AppliedRequest, Proposal, RegisterState, RegisterValue } from './register.ts';

export const MEMBERS: Members = ['a', 'b', 'c'].map((name) => ({
  name: name as StoreName,
  id: `${name}.1` as StoreId,
}));
export const [A, B, C] = MEMBERS.map(({ id }) => id) as [StoreId, StoreId, StoreId];
export const P = 'p.1/life' as ProposerId;
export const Q = 'q.1/other' as ProposerId;

export function ballot(round: number, proposer: ProposerId = P): Ballot {
  return { round, proposer };
}

export function value(version: number, changes: Partial<RegisterValue> = {}): RegisterValue {
  return {
    version,
    writer: 'p.1' as StoreId,
    timeMs: version * 10,
    body: Uint8Array.of(version),
    contentType: 'text/plain',
    expiresAtMs: null,
    session: EMPTY_VECTOR,
    requests: [],
    ...changes,
  };
}

export function applied(id: string, version: number, changes: Partial<AppliedRequest> = {}): AppliedRequest {
  return {
    id,
    hasIdempotencyKey: true,
    version,
    timeMs: version * 10,
    expiresAtMs: null,
    existed: true,
    writer: null,
    ...changes,
  };
}

export function proposal(round: number, version = round, proposer: ProposerId = P): Proposal {
  return { ballot: ballot(round, proposer), value: value(version) };
}

export function state(promised: Ballot, accepted?: Proposal, committed?: Proposal): RegisterState {
  return { promised, accepted, committed, isHearsay: false };
}

export function holding(accepted?: Proposal, changes: Partial<ReportedState> = {}): ReportedState {
  return { accepted, isHearsay: false, committed: null, wallMs: 0, ...changes };
}

type RequestFields = Partial<Omit<ChangeRequest, 'mutation'> & Omit<ValueToStore, 'body'>> & {
  /** `null` deletes. */
  readonly body?: Uint8Array | null;
  readonly edit?: Edit;
};

export function request(fields: RequestFields = {}): ChangeRequest {
  const { body = Uint8Array.of(7), contentType = 'text/plain', ttlMs = null, expiresAtMs, edit, ...others } = fields;
  const put: Mutation = body ? { kind: 'put', value: { body, contentType, ttlMs, expiresAtMs } } : DELETE;
  const mutation: Mutation = edit ? { kind: 'edit', edit } : put;
  return { mutation, idempotencyId: null, session: EMPTY_VECTOR, condition: { kind: 'always' }, ...others };
}

/** One reply, of the store with this id. */
export function onReply(operation: Operation, from: StoreId, reply: PaxosReply): Transition {
  return onReplies(operation, [{ member: { name: storeNameOf(from), id: from }, reply }]);
}

/** No reply will come from this store. */
export function onFailure(operation: Operation, name: StoreName): Transition {
  return onReplies(operation, [{ member: { name, id: `${name}.1` as StoreId }, reply: undefined }]);
}
