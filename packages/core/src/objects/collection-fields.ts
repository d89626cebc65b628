import type { VersionVector } from '../causality/version-vector.ts';
import { fieldMapOf, setMembers } from '../released/collections.ts';
import { FieldMap } from '../released/field-map.ts';
import { plainBytesOf, type TypedBytes, typeOfValue, type Unpack } from '../wire/packed-value.ts';
import type { StoredCollection } from './collection-base.ts';
import { hasMoreThan, sizeOf } from './collection-size.ts';
import { binaryOfQuoted, entryOfJson, quotedOfBinary } from './collection-text.ts';
import type { MembersBase } from './object-base.ts';
import { type Collection, mediaOf, releasedCollectionOf } from './object-types.ts';
import type { QuotedName } from './paths.ts';
import type { ShownObject } from './shown-object.ts';

/** Where a collection comes from. */
export interface CollectionSource {
  /** The stored values. There are none if only changes make the collection. */
  readonly versions: readonly StoredCollection[];
  /** The version vector of the record. It is missing in a strong namespace. */
  readonly vector: VersionVector | undefined;
  readonly unpack: Unpack;
}

/** A hash or set as Redis's commands see it: names and values are binary strings. Looking up one entry does not read the others. */
export class CollectionFields {
  readonly type: Collection;
  readonly #object: ShownObject;
  readonly #source: CollectionSource;

  constructor(object: ShownObject, source: CollectionSource) {
    this.type = object.type as Collection;
    this.#object = object;
    this.#source = source;
  }

  get size(): number {
    return sizeOf(this.#object);
  }

  hasMoreThan(count: number): boolean {
    return hasMoreThan(this.#object, count);
  }

  /** The size in a store, uncompressed. It is at least the length of `whole`, except for collections in the format of 0.3.0. */
  get storedBytes(): number {
    return this.#source.versions.reduce((sum, version) => sum + plainBytesOf(version), this.#object.changes.bytes);
  }

  /** Whether the record has changes. That proves that the upgrade from release 0.3.0 is finished, even if this node has not heard so yet. */
  get hasChanges(): boolean {
    return !this.#object.changes.isEmpty;
  }

  has(name: string): boolean {
    return this.#json(name) !== undefined;
  }

  get(name: string): string | undefined {
    const json = this.#json(name);
    return json && entryOfJson(this.type, json);
  }

  /** All entries, in the order in which they were added. */
  *entries(): Generator<readonly [name: string, value: string]> {
    for (const [name, json] of this.#members()) yield [binaryOfQuoted(name), entryOfJson(this.type, json)];
  }

  /** The collection as one value. */
  whole(): TypedBytes {
    return { body: this.#object.json(), contentType: mediaOf(this.type) };
  }

  /** A collection without changes as release 0.3.0 reads it, to write its next version before the upgrade from that release is finished. */
  toFieldMap(): FieldMap {
    const { versions, vector, unpack } = this.#source;
    const [first] = versions;
    if (vector && first && releasedCollectionOf(typeOfValue(first))) return fieldMapOf(versions, vector, unpack);
    return setMembers(this.type, new FieldMap(), this.#members());
  }

  #json(name: string): Uint8Array | undefined {
    const object = this.#object;
    return object.jsonOf(object.members(object.root, [quotedOfBinary(name)])[0]);
  }

  #members(): Iterable<readonly [QuotedName, Uint8Array]> {
    const { root } = this.#object;
    return (root.base as MembersBase).entriesWith(this.#object.changedMembers(root));
  }
}
