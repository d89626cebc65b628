// The wire form of a forwarded write's mutation, and of the condition of a strong write.

import { CONDITION_VERSIONS_MAX } from '../base/request-limits.ts';
import { type Condition, versionsInCondition } from '../consensus/paxos/change.ts';
import { DELETE, editsOf, type Mutation, type UpdateSteps, writtenValueOf } from '../record/mutation.ts';
import { checkCompressed } from '../record/values/compressed-value.ts';
import {
  bytes,
  flag,
  list,
  malformed,
  nullable,
  oneOf,
  orUndefined,
  type StructOf,
  struct,
  wholeNumber,
} from './codec.ts';
import { extra } from './declaration.ts';
import { edit } from './edit-fields.ts';
import { contentType } from './fields.ts';

/** The fields over which a mutation is spread. */
export const MUTATION_FIELDS = {
  // `null` for a delete or an edit, whose content type is empty and whose TTL is `null`.
  body: nullable(bytes),
  contentType,
  // `null` means no expiry.
  ttlMs: nullable(wholeNumber),
  details: extra(
    22,
    struct({
      // When a put expires.
      expiresAtMs: orUndefined(wholeNumber),
      edits: list(edit, 16),
      // Set if the write ends a read-modify-write: whether the read found a value.
      hadValue: orUndefined(flag),
      // Whether the mutation is the first edit, rather than a put or a delete.
      isEdit: flag,
    }),
  ),
};
type SentMutation = StructOf<typeof MUTATION_FIELDS>;

/** On the wire, a delete has neither a body nor an edit. So no other mutation may be sent without both. */
export function checkComplete(mutation: Mutation): void {
  const isComplete = mutation.kind === 'edit' ? mutation.edit : writtenValueOf(mutation)?.body;
  if (!isComplete && mutation.kind !== 'delete') throw malformed('a body or an edit');
}

export function mutationToWire(mutation: Mutation, update?: UpdateSteps): SentMutation {
  checkComplete(mutation);
  const value = writtenValueOf(mutation);
  const [expiresAtMs, isEdit] = [value?.expiresAtMs, mutation.kind === 'edit'];
  const details =
    expiresAtMs !== undefined || isEdit || update
      ? { expiresAtMs, edits: editsOf(mutation, update), hadValue: update?.hadValue, isEdit }
      : undefined;
  return value
    ? { body: value.body, contentType: value.contentType, ttlMs: value.ttlMs, details }
    : { body: null, contentType: '', ttlMs: null, details };
}

/** A write is a delete only if every field says so. Fields that fit no kind of mutation are malformed. */
export function mutationFromWire({ body, contentType, ttlMs, details }: SentMutation, isCreate: boolean): Mutation {
  const expiresAtMs = details?.expiresAtMs;
  if (details && details.hadValue === undefined && details.edits.length > (details.isEdit ? 1 : 0))
    throw malformed('further edits only at the end of a read-modify-write');
  if (body !== null) {
    if (details?.isEdit) throw malformed('either a body or an edit');
    checkCompressed({ body, contentType });
    return { kind: isCreate ? 'create' : 'put', value: { body, contentType, ttlMs, expiresAtMs } };
  }
  if (isCreate || contentType !== '' || ttlMs !== null || expiresAtMs !== undefined)
    throw malformed('the body of a put');
  if (!details?.isEdit) return DELETE;
  const [first] = details.edits;
  if (!first) throw malformed('an edit');
  return { kind: 'edit', edit: first };
}

export function updateFromWire({ details }: SentMutation): UpdateSteps | undefined {
  if (details?.hadValue === undefined) return undefined;
  return { hadValue: details.hadValue, edits: details.isEdit ? details.edits.slice(1) : details.edits };
}

/** The fields over which a condition is spread. */
export const CONDITION_FIELDS = {
  conditionKind: oneOf<Condition['kind']>(['always', 'absent', 'present', 'versions', 'seen']),
  // `absent` and `seen` have at most one version. A 0 after it stands for `orRemoved`.
  conditionVersions: list(wholeNumber, CONDITION_VERSIONS_MAX),
};
type SentCondition = StructOf<typeof CONDITION_FIELDS>;

export function conditionToWire(condition: Condition): SentCondition {
  const versions = versionsInCondition(condition);
  const isOrRemoved = 'orRemoved' in condition && condition.orRemoved;
  return { conditionKind: condition.kind, conditionVersions: isOrRemoved ? [...versions, 0] : versions };
}

export function conditionFromWire({ conditionKind: kind, conditionVersions: versions }: SentCondition): Condition {
  if (kind === 'always' || kind === 'present') return { kind };
  if (kind === 'versions') return { kind, versions };
  const [version] = versions;
  const orRemoved = versions.length === 2 ? { orRemoved: true } : undefined;
  if (kind === 'absent') return version === undefined ? { kind } : { kind, seen: version, ...orRemoved };
  if (version === undefined) throw malformed('the version that the client has seen');
  return { kind, version, ...orRemoved };
}
