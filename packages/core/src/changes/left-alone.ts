import type { Context } from '../causality/context.ts';
import type { NewValue } from '../causality/update.ts';
import { covers } from '../causality/version-vector.ts';
import { isValidObject } from '../edits/json-members.ts';
import { digestOfJson } from '../objects/digests.ts';
import { JsonBase } from '../objects/object-base.ts';
import { collectionOf } from '../objects/object-types.ts';
import { type Path, rootOf } from '../objects/paths.ts';
import { storedAt, withStored } from '../objects/stored-fields.ts';
import { type Packing, typeOfValue, unpacked } from '../wire/packed-value.ts';
import { type ChangeTable, changesIn } from './change-table.ts';
import { byPath, type FieldChange } from './record-change.ts';

/**
 * Brings the value of a put up to date in the fields that its client has left alone while others changed them several times. Readers could
 * not tell that from a conflict, because only the write knows the context. After a single change they can, by its `was`.
 */
export function withUnseenFields(
  value: NewValue,
  seen: Context,
  changes: ChangeTable,
  { pack, unpack }: Packing,
): NewValue {
  if (!value.body || collectionOf(typeOfValue(value))) return value;
  const unseenOf = ({ earlier }: FieldChange) => earlier.filter(({ dot }) => !covers(seen.vector, dot));
  const repeated = [...byPath(changesIn(changes.pagesOfFields(rootOf('json'))))].flatMap((group) => {
    const [change, rival] = group.filter((one) => one.kind === 'field');
    return change && !rival && !covers(seen.vector, change.dot) && unseenOf(change).length > 0 ? change : [];
  });
  if (repeated.length === 0) return value;
  const { body, contentType } = unpacked({ body: value.body, contentType: value.contentType }, unpack);
  if (!isValidObject(body)) return value;
  const object = { root: { path: rootOf('json'), base: new JsonBase(body) } };
  const written = storedAt(
    object,
    repeated.map(({ path }) => path),
  );
  const present = new Map<Path, Uint8Array | undefined>();
  for (const change of repeated) {
    const held = written.get(change.path);
    const digest = digestOfJson(held);
    if (held && unseenOf(change).some(({ was }) => was === digest)) present.set(change.path, change.value ?? undefined);
  }
  return present.size === 0 ? value : { ...value, ...pack({ body: withStored(object, present), contentType }) };
}
