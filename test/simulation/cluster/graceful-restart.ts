import type { Member } from './member.ts';
import type { SimulatedCluster } from './simulated-cluster.ts';
import { RECOVERY_MS } from './waits.ts';

/** How long a node goes on serving after it has reported that it is not ready. */
const DRAIN_MS = 600;
const LOOK_MS = 100;

/** What a node does on SIGTERM. */
export async function stopGracefully(cluster: SimulatedCluster, member: Member, drainMs = DRAIN_MS): Promise<void> {
  const { node } = member.process!;
  node.drain();
  await cluster.time.sleep(drainMs);
  await node.stop();
  cluster.crash(member);
}

/** One step of a rolling restart. Resolves once the node's health is `ok`, which is when the next node may stop. */
export async function restartGracefully(
  cluster: SimulatedCluster,
  member: Member,
  whileDown: () => Promise<unknown>,
  drainMs = DRAIN_MS,
): Promise<void> {
  const { time } = cluster;
  await stopGracefully(cluster, member, drainMs);
  await whileDown();
  await cluster.start(member);
  const endMs = time.nowMs + RECOVERY_MS;
  while ((await member.process!.node.service.status.health()).status !== 'ok') {
    if (time.nowMs > endMs) throw new Error(`${member.name} does not become healthy after a restart`);
    await time.sleep(LOOK_MS);
  }
}
