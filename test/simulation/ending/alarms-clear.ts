import { type ClusterStatus, concernsOf } from '@meridian/client/reports/attention';
import { isClusterHealthy } from '@meridian/server/cli/operator/status';
import type { MeridianNode } from '@meridian/server/node/node';
import type { RequestOptions } from '@meridian/server/node/service/request';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';

const ALARMS_CLEAR = 27;
/** Nodes distrust a link that has flapped for up to two minutes. */
const CLEARED_MS = 180_000;
const CHECK_EVERY_MS = 5_000;
const OPTIONS: RequestOptions = { requestId: 'operator', level: 'strong', timeoutMs: 10_000 };

type Service = MeridianNode['service'];
type Command = readonly [printed: RegExp, run: (service: Service, ...groups: string[]) => Promise<unknown>];

/**
 * All that the simulated operator can do. Commands that alarms print with a condition, such as `start-alone`, are not listed, because a
 * healed cluster must not need them.
 */
const COMMANDS: readonly Command[] = [
  [/meridian layout accept-loss/, ({ layout }) => layout.acceptLoss(OPTIONS)],
  [/meridian layout refill (\S+)/, ({ refills }, store) => refills.start(store!, OPTIONS)],
];

/**
 * Invariant 27: once the faults have ended, `meridian status --check` passes at every node, by itself or after the commands that it prints.
 * @returns the commands that were run
 */
export async function checkAlarmsClear({ alive, time }: SimulatedCluster): Promise<readonly string[]> {
  const deadlineMs = time.nowMs + CLEARED_MS;
  const commands: string[] = [];
  for (;;) {
    const checks = await Promise.all(alive.map(({ process }) => statusCheck(process!.node.service)));
    const failed = checks.filter((check) => check !== undefined);
    if (failed.length === 0) return commands;
    if (time.nowMs > deadlineMs) {
      const tried = [...new Set(commands)].join(', ') || 'nothing';
      throw new InvariantBroken(ALARMS_CLEAR, `after all faults, ${failed[0]!.output}. The operator ran ${tried}.`);
    }
    commands.push(...(await runFirstCommand(failed)));
    await time.sleep(CHECK_EVERY_MS);
  }
}

interface FailedCheck {
  readonly service: Service;
  readonly output: string;
}

async function statusCheck(service: Service): Promise<FailedCheck | undefined> {
  const [health, regions] = await Promise.all([service.status.health(), service.status.regions()]);
  // A namespace that a workload has filled is still full, so the cause of that alarm is not gone.
  const seen: ClusterStatus = {
    health: { ...health, nearQuota: [], endingTokens: [] },
    regions,
  };
  if (isClusterHealthy(seen)) return undefined;
  const down = health.peers.filter(({ reachable }) => !reachable).map(({ node }) => `${node} is down`);
  const failures = concernsOf(seen, 0).flatMap(({ severity, text }) => (severity === 'failure' ? text : []));
  return { service, output: `status --check fails at ${health.node}: ${[...down, ...failures].join(' | ')}` };
}

/** An operator checks again after each command. One that is rejected may succeed later. */
async function runFirstCommand(failed: readonly FailedCheck[]): Promise<readonly string[]> {
  for (const { service, output } of failed)
    for (const [printed, run] of COMMANDS) {
      const [command, ...groups] = printed.exec(output) ?? [];
      if (command === undefined) continue;
      return run(service, ...groups).then(
        () => [command],
        (error: unknown) => [`${command} (${String(error)})`],
      );
    }
  return [];
}
