import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Sequence, StoreId } from '../../base/ids.ts';
import { textOfUtf8, utf8BytesOf } from '../../base/texts.ts';
import { MembersBase } from '../values/object-base.ts';
import { contentTypeFor } from '../values/object-types.ts';
import { membersOfCollection, parseCollectionBase } from './collection-base.ts';

const quoted = fc.constantFrom('a', 'b', 'é', '"', '\n', '\ud800', 'long').map((name) => JSON.stringify(name));
/** A client can store any JSON as a hash: with spaces, needless escapes, and names that come twice. */
const written = fc.oneof(quoted, fc.constantFrom(' "a" ', '"\\u0061"', '"\\u00e9"'));
const value = fc.string({ maxLength: 3 }).map((text) => JSON.stringify(text));

it('a large hash is searched and changed as its map would be', () =>
  fc.assert(
    fc.property(fc.array(fc.tuple(written, value)), fc.array(fc.tuple(quoted, fc.option(value))), (held, asked) => {
      const entries = [['"long"', `"${'x'.repeat(5_000)}"`], ...held].map((entry) => entry.join(': '));
      const body = utf8BytesOf(`{${entries.join()}}`);
      const dot = { store: 'a' as StoreId, sequence: 1 as Sequence };
      const base = parseCollectionBase(
        [{ body, contentType: contentTypeFor('hash'), dot, timeMs: 0 }],
        () => body,
      ) as MembersBase;
      const model = new MembersBase(membersOfCollection(body));
      const changes = new Map(asked.map(([name, json]) => [name, json === null ? undefined : utf8BytesOf(json)]));
      const seenIn = (one: MembersBase) => ({
        size: one.size,
        found: [...changes.keys()].map((name) => one.find([name]).get(name)),
        changed: JSON.parse(textOfUtf8(one.with(changes))) as unknown,
      });
      expect(seenIn(base)).toEqual(seenIn(model));
    }),
  ));
