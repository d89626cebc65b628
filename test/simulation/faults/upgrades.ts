// A simulated node of the previous release runs today's code with that release's protocol version. Unlike the real release, it understands
// newer messages and fields.

import { MeridianError } from '@meridian/core/base/errors';
import { PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import type { Member } from '../cluster/member.ts';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { RECOVERY_MS, silenceIn, until, untilLagEnds } from '../cluster/waits.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import type { Fault, Run } from '../runner/parts.ts';

const FINISH_TRIES = 3;
const FINISH_MS = 5_000;

/**
 * An upgrade under faults. The previous release made the cluster. Nodes change between its program and this one at random times,
 * and now and then somebody tries to finish the upgrade.
 */
export class Upgrades implements Fault {
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #tell: (line: string) => void;
  #isOver = false;

  constructor({ cluster, tell }: Run, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
    this.#tell = tell;
    for (const member of cluster.members) member.protocol = PROTOCOL_VERSION_MIN;
    cluster.installsNeededProgram = true;
  }

  async run(): Promise<void> {
    while (!this.#isOver) {
      await this.#cluster.time.sleep(this.#random.between(200, 2_500));
      if (this.#isOver) return;
      if (this.#random.chance(0.2)) await this.#tryToFinish();
      else await this.#changeProgram(this.#random.pick(this.#cluster.members));
    }
  }

  async #changeProgram(member: Member): Promise<void> {
    const isOld = member.protocol === PROTOCOL_VERSION_MIN;
    // More often forward than back, so that at times all run the new one.
    if (!isOld && this.#random.chance(0.7)) return;
    member.protocol = isOld ? PROTOCOL_VERSION : PROTOCOL_VERSION_MIN;
    this.#tell(`${member.name} goes on with version ${member.protocol}`);
    if (!member.process) return;
    this.#cluster.crash(member);
    await this.#cluster.start(member);
  }

  /** Returns whether a node has taken the request. */
  async #tryToFinish(): Promise<boolean> {
    const node = this.#random.pick(this.#cluster.members).process?.node;
    if (!node) return false;
    this.#tell(`${node.service.node} finishes the upgrade`);
    return node.service.upgrade.finish({ requestId: 'upgrade', level: 'strong', timeoutMs: FINISH_MS }).then(
      () => true,
      (error: unknown) => {
        if (!(error instanceof MeridianError)) throw error;
        return false;
      },
    );
  }

  /** All nodes run the new version then, and the upgrade can be finished. */
  async stop(): Promise<void> {
    this.#isOver = true;
    for (const member of this.#cluster.members) {
      if (member.protocol === PROTOCOL_VERSION) continue;
      member.protocol = PROTOCOL_VERSION;
      this.#cluster.crash(member);
      await this.#cluster.start(member);
    }
  }

  async finish(): Promise<void> {
    // A fault of a change of the layout may still strike. An operator would try again.
    for (let tries = 0; tries < FINISH_TRIES; tries++) {
      await this.#untilHeard();
      // A node that leaves the layout may be stopped before it responds.
      if (await Promise.race([this.#tryToFinish(), this.#cluster.time.sleep(2 * FINISH_MS)])) break;
    }
    const isFinished = () => this.#open.length === 0;
    await until(this.#cluster.time, 'the upgrade to be finished at', RECOVERY_MS, isFinished, () =>
      this.#open.join(', '),
    );
  }

  /** A change of the layout may still be under way, with faults of its own. As long as it makes progress, the wait begins anew. */
  async #untilHeard(): Promise<void> {
    const epochOf = () =>
      Math.max(...this.#cluster.members.map(({ process }) => process?.node.layoutProgress.epoch ?? 0));
    const before = epochOf();
    try {
      await untilLagEnds(this.#cluster, 'all nodes to hear from each other', silenceIn);
    } catch (error) {
      if (epochOf() <= before) throw error;
      await this.#untilHeard();
    }
  }

  /** Nodes where the upgrade is not finished. */
  get #open(): readonly string[] {
    const isOpen = ({ process, disk }: Member) =>
      !process?.node.service.upgrade.status().isFinished || disk.versionNeeded !== PROTOCOL_VERSION;
    return this.#cluster.members.filter(isOpen).map(({ name }) => name);
  }
}
