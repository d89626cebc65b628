import { recordKey, type Sequence, type StoreId, type StoreName } from '@meridian/core/base/ids';
import {
  DEFAULT_DEFINITION,
  type Definition,
  definitionKey,
  namespaceIdFor,
} from '@meridian/core/cluster/definitions/namespace-definition';
import { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import { encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { proposerIdFor } from '@meridian/core/consensus/paxos/ballot';
import { proposalAsRecord, type RegisterState, type RegisterValue } from '@meridian/core/consensus/paxos/register';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { xxh3Hashes } from '../../../adapters/system/xxh3-hashes.ts';
import { layoutOf } from '../../cluster.testing.ts';
import { Catalog } from './catalog.ts';
import { encodeDefinition, parseDefinition } from './stored-definition.ts';

const writer = 'us-1.abcdef' as StoreId;

/** A register whose chosen value is a definition. */
function stateOf(version: number, definition: Partial<Definition>): RegisterState {
  const value: RegisterValue = {
    version,
    writer,
    timeMs: version,
    body: encodeDefinition({ ...DEFAULT_DEFINITION, ...definition }),
    contentType: 'application/json',
    expiresAtMs: null,
    session: EMPTY_VECTOR,
    requests: [],
  };
  const chosen = { ballot: { round: version, proposer: proposerIdFor(writer, 'life') }, value };
  return { promised: chosen.ballot, accepted: chosen, committed: chosen, isHearsay: false };
}

function newCatalog(self = 'us-1') {
  const catalog = new Catalog(
    new PlacementTable(layoutOf({ us: 2, eu: 1 }), xxh3Hashes.text),
    xxh3Hashes,
    self as StoreName,
    () => false,
  );
  const moved: string[] = [];
  const dropped: string[] = [];
  catalog.listen({ onPlacementChange: ({ id }) => moved.push(id), onDrop: (id) => dropped.push(id) });
  let version = 0;
  const learnRow = (name: string, state: RegisterState) =>
    catalog.onRows([{ key: definitionKey(name), sequence: ++version as Sequence, record: encodeRegister(state) }]);
  const learn = (name: string, definition: Partial<Definition>) => learnRow(name, stateOf(version + 1, definition));
  return { catalog, learn, learnRow, moved, dropped };
}

describe('a definition', () => {
  it('is the value of its register', () => {
    expect(parseDefinition(undefined)).toBeUndefined();
    const record = proposalAsRecord(stateOf(1, { conflict: 'lww', isDropped: true }).committed);
    expect(parseDefinition(record)).toEqual({ ...DEFAULT_DEFINITION, conflict: 'lww', isDropped: true });
  });
});

describe('the catalog', () => {
  it('knows the default namespace, and learns, changes and forgets others', () => {
    const { catalog, learn, moved, dropped } = newCatalog();
    expect(catalog.get('default')?.id).toBe('default.1');
    learn('shop', { conflict: 'lww' });
    learn('shop', { conflict: 'siblings' });
    expect([catalog.get('shop')?.conflict, moved]).toEqual(['siblings', []]);
    learn('shop', { placement: { eu: 1 } });
    expect(moved).toEqual(['shop.1']);
    learn('shop', { isDropped: true });
    learn('shop', { isDropped: true });
    expect([catalog.get('shop'), catalog.byId(namespaceIdFor('shop', 1)), dropped]).toEqual([
      undefined,
      'dropped',
      ['shop.1'],
    ]);
    learn('shop', { generation: 4 });
    expect(catalog.get('shop')?.id).toBe('shop.4');
    expect(catalog.droppedNamespaceIds()).toEqual(['shop.1', 'shop.2', 'shop.3']);
    expect(catalog.all().map(({ name }) => name)).toEqual(['default', 'shop']);
  });

  it('forgets a namespace that was dropped, created again and dropped again while this node was down', () => {
    const { catalog, learn, dropped } = newCatalog();
    learn('shop', {});
    learn('shop', { generation: 2, isDropped: true });
    expect([catalog.get('shop'), catalog.all().map(({ name }) => name), dropped]).toEqual([
      undefined,
      ['default'],
      ['shop.1', 'shop.2'],
    ]);
  });

  it('ignores an old definition that arrives late', () => {
    const { catalog, learnRow } = newCatalog();
    learnRow('shop', stateOf(5, { conflict: 'lww' }));
    learnRow('shop', stateOf(4, { isDropped: true }));
    learnRow('shop', stateOf(5, { conflict: 'siblings' }));
    expect(catalog.get('shop')?.conflict).toBe('lww');
    learnRow('shop', stateOf(6, { conflict: 'siblings' }));
    expect(catalog.get('shop')?.conflict).toBe('siblings');
  });

  it('ignores a definition that was accepted but not chosen', () => {
    const { catalog, learnRow } = newCatalog();
    const { promised, accepted } = stateOf(1, {});
    learnRow('shop', { promised, accepted, committed: undefined, isHearsay: false });
    expect(catalog.get('shop')).toBeUndefined();
    learnRow('shop', { ...stateOf(2, { isDropped: true }), committed: stateOf(1, {}).committed });
    expect(catalog.get('shop')?.id).toBe('shop.1');
  });

  it('knows how many replicas the keys of each namespace have', () => {
    const { catalog, learn } = newCatalog();
    learn('both', { placement: { us: 2, eu: 1 } });
    learn('one', { placement: { eu: 1 } });
    learn('gone', { isDropped: true });
    // The catalog, default, both, one.
    expect(catalog.quorumLayouts()).toMatchObject([{ replicaCounts: [3, 2, 3, 1] }]);
  });

  it('has no replicas for keys of dropped and unknown namespaces', () => {
    const { catalog, learn } = newCatalog();
    learn('gone', { isDropped: true });
    for (const name of ['gone', 'unknown']) {
      const key = recordKey(namespaceIdFor(name, 1), 'key');
      expect([catalog.isHeldHere(key), catalog.replicas(key), catalog.knowsNamespaceOf(key)]).toEqual([
        false,
        [],
        name === 'gone',
      ]);
    }
  });

  it('says that a store holds a key exactly if the store is among its replicas', async () => {
    const { catalog, learn } = newCatalog();
    learn('both', { placement: { us: 2 } });
    learn('one', { placement: { us: 1, eu: 0 } });
    await fc.assert(
      fc.property(fc.constantFrom('default', 'both', 'one'), fc.string(), (name, plain) => {
        const key = recordKey(namespaceIdFor(name, 1), plain);
        const stores = catalog.replicas(key).map(({ store }) => store as string);
        for (const store of ['us-1', 'us-2', 'eu-1'])
          expect(catalog.isHeldBy(store as StoreName, key)).toBe(stores.includes(store));
      }),
    );
  });
});
