import type { NodeName } from '@meridian/core/base/ids';
import { statusWith } from '@meridian/core/cluster/node-status.testing';
import { expect, it } from 'vitest';
import { xxh3Hashes } from '../../../../adapters/system/xxh3-hashes.ts';
import { SLOW, WELL } from '../../../cluster/grade.ts';
import { LeaseEligibility } from './lease-eligibility.ts';

const READER = 'eu-1' as NodeName;
const USUAL = {
  epoch: 1,
  epochOnDisk: 1,
  thirdId: 'ap-1.a',
  isChanging: false,
  isBootstrapped: true,
  areIdsCurrent: true,
  isRetired: false,
  grade: WELL,
  unreachable: [] as string[],
  slowLinks: [] as string[],
  isThirdLive: true,
};

/** The view of the shared store us-1. */
function viewWith(changes: Partial<typeof USUAL> = {}): LeaseEligibility {
  const facts = { ...USUAL, ...changes };
  const context = {
    hashes: xxh3Hashes,
    store: { id: 'us-1.a', shared: {}, metadataEntry: () => String(facts.epochOnDisk) },
    catalog: { layout: facts },
    status: statusWith(() => ({ isBootstrapped: facts.isBootstrapped })),
    peers: {
      ownHealth: { grade: WELL },
      otherStores: () => [['ap-1']],
      all: () => [{ layout: facts, slowLinks: facts.slowLinks }],
      get: () => ({ storeName: READER }),
      isLive: () => facts.isThirdLive,
      isRetired: () => facts.isRetired,
      gradeOf: () => facts.grade,
    },
  };
  return new LeaseEligibility(context as never, { ...facts, idOf: () => facts.thirdId } as never);
}

const grants = (view: LeaseEligibility) => view.mayGrant(READER, viewWith().fingerprint() ?? '');

it.each([
  ['the reader knows another layout', { epoch: 2 }],
  ['the reader knows another disk of a third store', { thirdId: 'ap-1.b' }],
  ['the layout is changing', { isChanging: true }],
  ['the store may lack data', { isBootstrapped: false }],
  ['another node of the store knows a later layout', { epochOnDisk: 2 }],
  ['another node of the store knows of a new disk', { areIdsCurrent: false }],
  ['the reader is retired', { isRetired: true }],
  ['the reader is slow', { grade: SLOW }],
  ['a third node cannot reach the reader', { unreachable: [READER] }],
  ['a third node has a slow link to the reader', { slowLinks: [READER] }],
])('grants no lease if %s', (_why, changes) => {
  expect(grants(viewWith(changes))).toBe(false);
});

it('ignores whom a node that is down could not reach', () => {
  expect(grants(viewWith({ unreachable: [READER], slowLinks: [READER], isThirdLive: false }))).toBe(true);
});

it('grants no lease while it is suspended, and does again even if that work fails', async () => {
  const view = viewWith();
  const failing = view.suspendLeasesDuring(() => Promise.reject(new Error('full')));
  expect(grants(view)).toBe(false);
  await expect(failing).rejects.toThrow('full');
  expect(grants(view)).toBe(true);
});
