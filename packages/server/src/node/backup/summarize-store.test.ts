import { recordKey } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { expect, it } from 'vitest';
import { stub } from '../store/context.testing.ts';
import type { NodeContext } from '../store/context.ts';
import { createSummarizer } from './summarize-store.ts';

it('tells a restore of lost disks, but of no rollback, even if release 0.6.0 has stored that as a loss too', () => {
  const clock = { wallMs: () => 0, monotonicMs: () => 0 };
  const context = stub<NodeContext>({
    clock,
    clusterClock: clock,
    store: {},
    bootstrap: { isBootstrapped: () => true },
    catalog: { retainedNamespaces: () => [] },
    appliedSequences: { claimsIncludingOwn: () => new Map() },
    losses: { known: [{ mark: 1 }, { mark: 2, isRollback: true }, { mark: 2 }] },
  });
  const summarize = createSummarizer(context)(true);
  expect(summarize().losses).toEqual([{ mark: 1 }]);
});

it.each([
  ['lists the latest removals in the first summary of a copy', true, undefined, { aboveRound: 3, keys: [0x34_56_78] }],
  ['lists none in a later summary', false, undefined, undefined],
  ['lists none of a store from which other nodes remove too', true, {}, undefined],
])('%s', (_name, isFirst, shared, latest) => {
  const [clock, id] = [{ wallMs: () => 0, monotonicMs: () => 0 }, namespaceIdFor('shop', 1)];
  const context = stub<NodeContext>({
    clock,
    clusterClock: clock,
    hashes: { text: () => 0x12_34_56_78n },
    store: { ...(shared && { shared }), metadataEntry: () => '9 1' },
    localStore: {
      removalSummaryOf: () => undefined,
      removedRegisters: { listForNamespace: () => ({ aboveRound: 3, keys: [recordKey(id, 'cart')] }) },
    },
    bootstrap: { isBootstrapped: () => true },
    catalog: { retainedNamespaces: () => [{ id }] },
    appliedSequences: { claimsIncludingOwn: () => new Map() },
    losses: { known: [] },
  });
  expect(createSummarizer(context)(isFirst)().removed[id]).toEqual({
    seen: [],
    coversDeletes: true,
    round: 9,
    isOwn: false,
    latest,
  });
});
