import { namespaceIdOf } from '@meridian/core/base/ids';
import { statusWith } from '@meridian/core/cluster/node-status.testing';
import { encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { ballot, MEMBERS, P, proposal, state } from '@meridian/core/consensus/paxos/register.testing';
import { expect, it } from 'vitest';
import { putRow, storedKey, stub } from '../store/context.testing.ts';
import { readFloorForKey } from '../store/metadata/register-floors.ts';
import { RemovedRegisters } from '../store/metadata/removed-registers.ts';
import { onStore } from '../store/store.testing.ts';
import { TombstoneRemovalProtocol } from './tombstone-removal-protocol.ts';

const key = storedKey('a');
const WELL = {
  isChanging: false,
  isBootstrapped: true,
  isHeld: true,
  replicas: 'abc',
  disk: 1,
  row: undefined as Uint8Array | undefined,
};

it.each<[string, string, Partial<typeof WELL>]>([
  ['agrees', 'it has no row', {}],
  ['refuses', 'it still has the deleted value', { row: encodeRegister(state(ballot(1), proposal(1))) }],
  ['refuses', 'its row is corrupt', { row: encodeRegister(state(ballot(1), proposal(1))).subarray(0, -1) }],
  ['refuses', 'the layout is changing', { isChanging: true }],
  ['refuses', 'it is being bootstrapped', { isBootstrapped: false }],
  ['refuses', 'it does not hold the key', { isHeld: false }],
  ['refuses', 'it knows other replicas', { replicas: 'ab' }],
  ['refuses', 'it knows newer disks', { disk: 2 }],
])('a replica %s to remove a tombstone if %s', (expected, _name, given) =>
  onStore(async ({ store }) => {
    const { isChanging, isBootstrapped, isHeld, replicas, disk, row } = { ...WELL, ...given };
    if (row) await putRow(store, key, row);
    const removedRegisters = new RemovedRegisters();
    const questions = new TombstoneRemovalProtocol(
      stub({
        store,
        localStore: { update: store.update.bind(store), addChosen: (_key, stored) => stored, removedRegisters },
        catalog: {
          layout: { isChanging },
          isHeldHere: () => isHeld,
          replicasRequiredForGc: () => replicas.split('').map((name) => ({ store: name })),
        },
        status: statusWith(() => ({ isBootstrapped })),
      }),
      stub({ idOf: (name) => `${name}.${disk}` }),
    );
    const { agreed } = await questions.handleRemovalRequest({
      kind: 'tombstones',
      members: MEMBERS,
      floor: { round: 7, version: 2 },
      tombstones: [{ key, round: 5, proposer: P }],
    });
    expect([agreed.includes(true), readFloorForKey(store, key).round]).toEqual(
      expected === 'agrees' ? [true, 7] : [false, 0],
    );
    expect(removedRegisters.listForNamespace(namespaceIdOf(key))?.keys).toEqual(
      expected === 'agrees' ? [key] : undefined,
    );
  }),
);
