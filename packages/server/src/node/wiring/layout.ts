import { LAYOUT_NAME } from '@meridian/core/cluster/definitions/layout-definition';
import { definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import type { AbsentRecords } from '../eventual/absent-records.ts';
import { LayoutAgreement } from '../layout/layout-agreement.ts';
import { Arrivals } from '../layout/rebalance/arrivals.ts';
import { CaughtUp } from '../layout/rebalance/caught-up.ts';
import { cleanUp } from '../layout/rebalance/cleaning.ts';
import { LayoutChanges } from '../layout/rebalance/layout-changes.ts';
import { LayoutConnections } from '../layout/rebalance/layout-connections.ts';
import { LayoutNews } from '../layout/rebalance/layout-news.ts';
import { LayoutRequests } from '../layout/rebalance/layout-requests.ts';
import { LeftoverBytes } from '../layout/rebalance/leftover-bytes.ts';
import { rewriteMoved } from '../layout/rebalance/rewriting.ts';
import { StoreSteps } from '../layout/rebalance/store-steps.ts';
import { cancelIfStranding } from '../layout/rebalance/stranded-check.ts';
import { ReturnedStore } from '../layout/returned-store.ts';
import { DefaultNamespace } from '../namespaces/default-namespace.ts';
import { DefinitionRegisters } from '../namespaces/definition-registers.ts';
import { Namespaces } from '../namespaces/namespaces.ts';
import { inBackground } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';
import type { Strong } from '../strong/strong.ts';
import type { NodeOptions } from './node-options.ts';
import type { Streams } from './streams.ts';

const LAYOUT_KEY = definitionKey(LAYOUT_NAME);

/**
 * Builds the parts that manage what the nodes agree on by consensus: namespaces and the layout, including the phases of a layout change.
 */
export function connectLayout(
  context: NodeContext,
  { transport, keepsOldDefaults }: NodeOptions,
  { identity, receiver, linkOwner }: Streams,
  { proposer: registers, learner, grants, knownStores, unfinished }: Strong,
  absentRecords: AbsentRecords,
) {
  const { bootstrap, log } = context;
  const definitions = new DefinitionRegisters(context, registers);
  const defaultNamespace = new DefaultNamespace(context, definitions, keepsOldDefaults);
  const namespaces = new Namespaces(context, definitions, defaultNamespace, (...move) => layoutRequests.move(...move));
  const layoutAgreement = new LayoutAgreement(context, new DefinitionRegisters(context, registers), defaultNamespace);
  const returnedStore = new ReturnedStore(context, {
    identity,
    agreement: layoutAgreement,
    linkOwner,
    followAllAgain: () => receiver.followAllAgain(),
  });
  const caughtUp = new CaughtUp(context);
  const arrivals = new Arrivals(context, absentRecords);
  const leftoverBytes = new LeftoverBytes(context);
  const layoutChanges = new LayoutChanges(context, layoutAgreement);
  const layoutRequests = new LayoutRequests(context, layoutAgreement, layoutChanges, knownStores, definitions);
  const layoutNews = new LayoutNews(context);
  const layoutConnections = new LayoutConnections(context, transport, layoutNews);
  const storeSteps = new StoreSteps(context, {
    linkOwner,
    identity,
    works: {
      // A layout change stays in its first phase until all read leases have expired. They were granted by majorities of the old layout,
      // which the change replaces.
      announced: (running) =>
        grants.isOverIn(running.epoch)
          ? cancelIfStranding(context, layoutAgreement, definitions, running)
          : Promise.resolve(false),
      copying: async (running) => bootstrap.isBootstrapped() && (await arrivals.copy(running)),
      rewriting: async ({ epoch }) => {
        if (!caughtUp.isSince(epoch)) return false;
        await rewriteMoved(context, registers);
        return true;
      },
      switched: ({ epoch }) => Promise.resolve(caughtUp.isSince(epoch) && unfinished.hasHandedOver),
      cleaning: async () => {
        await cleanUp(context, leftoverBytes);
        return true;
      },
    },
    saveChosen: () => {
      // Record on disk at once that consensus has chosen this layout. The flag that says so would otherwise stay in memory for some
      // seconds, and delay every phase of the layout change by that long.
      const saving = learner.saveNow(LAYOUT_KEY);
      if (saving) inBackground(log, 'saving the layout', saving);
    },
  });
  return {
    arrivals,
    definitions,
    defaultNamespace,
    namespaces,
    layoutAgreement,
    returnedStore,
    leftoverBytes,
    layoutChanges,
    layoutRequests,
    layoutNews,
    layoutConnections,
    storeSteps,
  };
}

export type LayoutParts = ReturnType<typeof connectLayout>;
