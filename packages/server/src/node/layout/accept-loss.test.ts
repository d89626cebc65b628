import type { LayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import { versionByClock } from '@meridian/core/cluster/definitions/namespace-changes';
import { CATALOG_NAMESPACE, namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { vector } from '@meridian/core/record/entries/record.testing';
import { describe, expect, it, vi } from 'vitest';
import { onCluster, optionsOf, THREE_REGIONS } from '../cluster.testing.ts';
import type { DefinitionRegisters } from '../namespaces/definition-registers.ts';
import { stub } from '../store/context.testing.ts';
import type { NodeContext } from '../store/context.ts';
import { acceptLoss } from './accept-loss.ts';
import type { LayoutAgreement } from './layout-agreement.ts';

const MARK = 1e12;

/** Accepts that us, eu and ap have lost their data. Of these, ap is down. */
async function accept(namespaces: readonly string[], nowMs = 0, lossesAcceptedBelow = 0) {
  const [learn, warn, changeNamespace, changeLayout] = [vi.fn(), vi.fn(), vi.fn(), vi.fn()];
  const claims = vector({ 'us.old': 1, 'us.new': 1, 'sa.old': 1 });
  const context = stub<NodeContext>({
    store: { id: 'us.new' },
    log: { warn },
    clusterClock: { wallMs: () => nowMs },
    appliedSequences: { claimsIncludingOwn: () => vector({ 'eu.old': 1, 'eu.new': 1, 'ap.old': 1 }) },
    losses: { learn, unaccepted: [1, MARK].map((mark) => ({ mark, namespaces, stores: ['ap', 'eu', 'us'] })) },
    peers: {
      all: () => ['eu.new', 'ap.new', 'sa.new'].map((storeId) => ({ storeId, claims })),
      isLive: ({ storeId }) => storeId !== 'ap.new',
    },
  });
  const agreed = stub<LayoutDefinition>({ version: 1, lossesAcceptedBelow });
  const accepted = await acceptLoss(
    context,
    stub<LayoutAgreement>({
      ensureAgreedLayout: async () => agreed,
      change: (_options, next) => changeLayout(next(agreed)),
    }),
    stub<DefinitionRegisters>({ change: changeNamespace }),
    optionsOf(),
  );
  return { accepted, learn, warn, changeNamespace, changeLayout };
}

describe('accepting a loss', () => {
  it('fences only the former disks of those lost stores that are up', async () => {
    const { learn } = await accept([]);
    expect(learn.mock.lastCall?.[0][0].shutOut).toEqual(['eu.old', 'us.old']);
  });

  it('says how to go on if too few replicas respond', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.passes = () => false;
      await cluster.time.sleep(10_000);
      await expect(cluster.node('us-1').service.layout.acceptLoss(optionsOf())).rejects.toMatchObject({
        code: 'QUORUM_UNAVAILABLE',
        message: expect.stringMatching(/Missing: .*Start all nodes/),
        figures: { required: 2 },
      });
      cluster.passes = () => true;
    }));

  it('raises the versions of a namespace above all lost ones, and logs it', async () => {
    const { accepted, warn, changeNamespace, changeLayout } = await accept([
      namespaceIdFor('locks', 1),
      namespaceIdFor('locks', 2),
    ]);
    expect(accepted).toEqual({ stores: ['ap', 'eu', 'us'], namespaces: ['locks'] });
    expect(changeNamespace.mock.lastCall?.[2]().versionBase).toBeGreaterThan(MARK);
    expect(warn).toHaveBeenCalledOnce();
    expect(changeLayout).not.toHaveBeenCalled();
  });

  it.each([
    ['the loss', 0, 0, MARK + 1],
    ['the present', MARK, 0, versionByClock(MARK)],
    ['what was accepted before', 0, 2 * MARK, 2 * MARK],
  ])('of definitions covers %s', async (_name, nowMs, before, lossesAcceptedBelow) => {
    const { changeLayout, changeNamespace } = await accept([CATALOG_NAMESPACE], nowMs, before);
    expect(changeLayout).toHaveBeenCalledWith({ version: 2, lossesAcceptedBelow });
    expect(changeNamespace).not.toHaveBeenCalled();
  });
});
