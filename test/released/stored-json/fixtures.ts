import { readFileSync } from 'node:fs';
import type { Store } from '@meridian/server/ports/store';
import { expect } from 'vitest';
import { parse } from 'yaml';

interface Fixture {
  readonly parsedIn?: readonly string[];
  readonly note?: string;
  readonly json: string;
}

/** The texts are not in a TypeScript file, so that neither a rename nor a search and replace in the sources changes them. */
export const { fixtures: FIXTURES, exempt: EXEMPT } = parse(
  readFileSync(new URL('fixtures.yaml', import.meta.url), 'utf8'),
) as {
  readonly fixtures: Readonly<Record<string, Fixture>>;
  readonly exempt: Readonly<Record<string, readonly string[]>>;
};

function fieldOf(name: string, field: 'json' | 'note'): string {
  const text = FIXTURES[name]?.[field];
  if (text === undefined) throw new Error(`fixtures.yaml has no "${field}" for ${name}.`);
  return text;
}

export const textOf = (name: string): string => fieldOf(name, 'json');
export const noteNameOf = (name: string): string => fieldOf(name, 'note');

/** Expects the fixture's JSON, with its fields in any order. */
export function expectText(written: string | Uint8Array | undefined, name: string): void {
  expect(JSON.parse(Buffer.from(written ?? 'null').toString())).toEqual(JSON.parse(textOf(name)));
}

export function putNote(store: Store, name: string): Promise<void> {
  return store.setMetadataEntry(noteNameOf(name), textOf(name));
}

export function expectNote(store: Store, name: string): void {
  expectText(store.metadataEntry(noteNameOf(name)), name);
}

/** The type with all optional fields required, at any depth, and with plain strings and numbers for branded ones. */
type Complete<Value> = Value extends object
  ? Value extends string
    ? string
    : Value extends number
      ? number
      : { readonly [Name in keyof Value]-?: Complete<Exclude<Value[Name], undefined>> }
  : Value;

/** Ties a literal to a stored type. A renamed or new field of that type does not compile until the literal has it, and so the fixture. */
export function complete<Value>(value: NoInfer<Complete<Value>>): Value {
  return value as Value;
}
