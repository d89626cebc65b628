import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { editRejectionError } from '@meridian/core/record/edits/edit-rejections';
import { applyEditsInOrder, type PlainValue } from '@meridian/core/record/edits/edit-value';
import type { WallClock } from '../../ports/clock.ts';
import type { PutValue, ReturnedValue, UpdateMutation, UpdaterDecision } from '../service/key-values.ts';
import type { NodeContext } from '../store/context.ts';
import { withDefaultTtl, withTtl } from './ttl.ts';

type Dependencies = Pick<NodeContext, 'clusterClock' | 'valueCompressor'>;

/** The key that an update has read, with its winning value. */
interface ReadKey {
  readonly namespace: Namespace;
  readonly key: string;
  readonly currentValue: ReturnedValue | undefined;
}

/**
 * Collapses an update's mutation and its edits (partial updates) into one put or delete. That suffices in a strong
 * namespace, because the key cannot change between the read and the write.
 * @throws the error of a rejected edit
 */
export function collapseToPutOrDelete(
  { clusterClock, valueCompressor }: Dependencies,
  read: ReadKey,
  { mutation, edits = [] }: Omit<UpdaterDecision<unknown>, 'result'>,
): UpdateMutation {
  if (mutation && edits.length === 0) return mutation;
  const { namespace, key, currentValue } = read;
  const wallMs = clusterClock.wallMs();
  const valueBeforeEdits = mutation
    ? mutation.kind === 'put'
      ? plainValueOfPut(mutation.value, namespace, clusterClock)
      : undefined
    : currentValue && plainValueOf(currentValue);
  const editsWithTtl = edits.map((edit) => withDefaultTtl(edit, namespace));
  const edited = applyEditsInOrder(valueBeforeEdits, editsWithTtl, wallMs, {
    ...valueCompressor.synchronous,
    compress: (value) => value,
  });
  // A string is the reason why an edit was rejected.
  if (typeof edited === 'string') throw editRejectionError(edited, key);
  if (!edited.value) return { kind: 'delete' };
  const { body, contentType, expiresAtMs } = edited.value;
  return {
    kind: 'put',
    value: { body, contentType, ...(expiresAtMs === null ? { ttlSeconds: null } : { expiresAtMs }) },
  };
}

/** The value that a put would store at this moment, with its expiry time. */
export function plainValueOfPut(value: PutValue, namespace: Namespace, clock: WallClock): PlainValue {
  const { body, contentType, ttlMs, expiresAtMs } = withTtl(value, value, namespace, clock);
  return {
    body,
    contentType,
    expiresAtMs: expiresAtMs ?? (ttlMs === null ? null : Math.floor(clock.wallMs()) + ttlMs),
  };
}

/** A hash or set that was read as separate `fields` is serialized into one body again. */
function plainValueOf({ body, contentType, expiresAtMs, fields }: ReturnedValue): PlainValue {
  return { body, contentType, ...(typeof fields === 'object' && fields.toValue()), expiresAtMs };
}
