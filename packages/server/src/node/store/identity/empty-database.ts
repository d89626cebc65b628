import { NO_SEQUENCE } from '@meridian/core/base/ids';
import { StoreOpenError } from '../../../ports/store.ts';
import type { ClusterGate } from '../../cluster/cluster-gate.ts';
import { sleep } from '../../runtime/timing.ts';
import type { NodeContext } from '../context.ts';

type Dependencies = Pick<NodeContext, 'bootstrap' | 'clock' | 'lifecycle' | 'peers' | 'store'>;

const POLL_MS = 50;
/** How long to wait for a node that does not connect. This wait delays the first node of each new store. */
const CONNECT_MS = 2_000;
/** Long enough for a running node to notice that its database is gone, and to report that in a ping. */
const DETECT_DATABASE_LOSS_MS = 6_000;

/**
 * Fails startup if this node's database is empty while another node of the same shared store uses a different database,
 * which suggests a wrong URL. Call this before the node sends its first hello (handshake message). From the new store
 * id in that hello, other stores would conclude that this store's data is lost.
 * @throws StoreOpenError
 */
export async function rejectEmptyDatabase(
  { bootstrap, clock, lifecycle, peers, store }: Dependencies,
  gate: Pick<ClusterGate, 'earlyReports' | 'listen'>,
): Promise<void> {
  const nodes = peers.nodesSharingOwnStore().map(({ node }) => node);
  const isUnused = (): boolean => store.sequence === NO_SEQUENCE && bootstrap.isNeverBootstrapped;
  if (nodes.length === 0 || !isUnused()) return;
  // Accept connections without sending a hello. The gate collects what the other nodes report in `earlyReports`.
  await gate.listen();
  // Counts polls instead of elapsed time, because reports stay unread while this process is paused.
  for (let waitedMs = 0; isUnused() && !lifecycle.isStopping; waitedMs += POLL_MS) {
    const nodeOnOtherDatabase = nodes.find((node) => {
      const report = gate.earlyReports.get(node);
      return report?.reachesStore && report.storeId !== store.id;
    });
    if (!nodeOnOtherDatabase && (waitedMs >= CONNECT_MS || nodes.every((node) => gate.earlyReports.has(node)))) return;
    if (waitedMs >= DETECT_DATABASE_LOSS_MS)
      throw new StoreOpenError(
        'OTHER_STORE',
        `this node's database is empty, but ${nodeOnOtherDatabase} reaches another database for the same store: set this node's database URL to that database. To replace the database instead, stop all its nodes first`,
      );
    await sleep(clock, POLL_MS);
  }
}
