import type { Definition } from '@meridian/core/cluster/definitions/namespace-definition';
import type { VersionedRecord } from '@meridian/core/record/entries/record';

/** Parses the JSON definition in a record of the catalog. Returns `undefined` if the record has no value. */
export function parseDefinition<Stored = Definition>(record: VersionedRecord | undefined): Stored | undefined {
  const body = record?.siblings[0]?.body;
  return body ? (JSON.parse(new TextDecoder().decode(body)) as Stored) : undefined;
}

export function encodeDefinition(definition: object): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(definition));
}
