import type { NodeName, StoreName } from '@meridian/core/base/ids';
import { CHANGE_PHASES, type LayoutPhase } from '@meridian/core/cluster/placement/layout-phases';
import { isAccept, isChosenNotice } from '@meridian/server/node/strong/registers/register-messages.testing';
import { isWhole, type Member } from '../cluster/member.ts';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { SINGLE_REGION, STRONG_NAMESPACES } from '../cluster/targets.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import { SimulatedDisk } from '../ports/simulated-store.ts';
import type { KeysInChange } from '../runner/parts.ts';

const POLL_MS = 20;
/** Longer than a few phases take if nothing fails. */
const FAULT_MS_MAX = 20_000;
const WRITE_EVERY_MS = 50;
/** For as long as it may take until the others tell a node that has returned. */
const TURNS_OF_RETURNED = 40;

/** What a change of the layout can meet. */
export interface Change {
  /** The furthest phase that any node knows of. */
  readonly phase: () => LayoutPhase;
  /** Whether all stores have done their part of the phase. */
  readonly isDone: () => boolean;
  readonly isOver: () => boolean;
  /** The stores of the old layout, and of the new one. */
  readonly before: readonly StoreName[];
  readonly after: readonly StoreName[];
}

/** Faults that begin and end with phases of a change. At random times, they would hardly ever meet the right moment. */
export class LayoutFaults {
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #tell: (line: string) => void;
  readonly #onWipe: (member: Member) => void;
  readonly #quietKeys: KeysInChange;

  constructor(
    cluster: SimulatedCluster,
    random: SeededRandom,
    tell: (line: string) => void,
    onWipe: (member: Member) => void,
    quietKeys: KeysInChange,
  ) {
    this.#cluster = cluster;
    this.#random = random;
    this.#tell = tell;
    this.#onWipe = onWipe;
    this.#quietKeys = quietKeys;
  }

  /** Injects one fault, or none. */
  async inject(change: Change): Promise<void> {
    const leavingRegions = new Set(this.#membersOf(leavingIn(change)).map(({ region }) => region));
    const kinds = [
      [2, () => this.#streamStalls(change)],
      [2, () => this.#diskIsLost(change)],
      [1, () => this.#crashes(change)],
      [leavingRegions.size > 1 ? 3 : 0, () => this.#proposerDiesAfterItsResponse(change)],
      [this.#sharing().length > 0 ? 4 : 0, () => this.#nodeMissesPhases(change)],
    ] as const;
    const inject = this.#random.pick(kinds.flatMap(([weight, kind]) => Array<typeof kind>(weight).fill(kind)));
    if (this.#random.chance(0.85)) await inject();
  }

  #membersOf(stores: readonly StoreName[]): readonly Member[] {
    return this.#cluster.members.filter(({ storeName }) => stores.includes(storeName));
  }

  /** Nodes that share a store with others. */
  #sharing(): readonly Member[] {
    const { members } = this.#cluster;
    return members.filter((one) => members.some((two) => two !== one && two.storeName === one.storeName));
  }

  /** Waits for a phase, or for the end of the change. Returns whether it came in time. */
  async #until(phase: LayoutPhase | undefined, { phase: now, isOver }: Change): Promise<boolean> {
    const { time } = this.#cluster;
    const deadlineMs = time.nowMs + FAULT_MS_MAX;
    const isReached = () => phase !== undefined && CHANGE_PHASES.indexOf(now()) >= CHANGE_PHASES.indexOf(phase);
    while (!isOver() && !isReached()) {
      if (time.nowMs > deadlineMs) return false;
      await time.sleep(POLL_MS);
    }
    return !isOver();
  }

  #phaseAfter(phase: LayoutPhase, steps: number): LayoutPhase | undefined {
    return CHANGE_PHASES[CHANGE_PHASES.indexOf(phase) + steps];
  }

  /**
   * Only stores that leave accept what one of them proposes, and nobody else learns that it was chosen. They die before they can tell, and
   * it takes them a while to look for unfinished proposals again.
   */
  async #proposerDiesAfterItsResponse(change: Change): Promise<void> {
    if (!(await this.#until('copying', change))) return;
    const { network, time } = this.#cluster;
    const leaving = this.#membersOf(leavingIn(change));
    const proposing = this.#random.pick(leaving);
    this.#tell(`only stores that leave learn what ${proposing.name} proposes`);
    const isLeaving = (node: NodeName) => leaving.some(({ name }) => name === node);
    network.isLost = (from, to, message) =>
      (isLeaving(from) && isChosenNotice(message)) || (from === proposing.name && isAccept(message) && !isLeaving(to));
    const writes: Promise<void>[] = [];
    // New stores that are not bootstrapped yet need what is lost here.
    const deadlineMs = time.nowMs + FAULT_MS_MAX;
    while (!change.isOver() && change.phase() === 'copying' && time.nowMs < deadlineMs) {
      // Many fail, because not enough of the replicas leave.
      writes.push(this.#quietKeys.writeAt(proposing, this.#random.pick(STRONG_NAMESPACES)));
      await time.sleep(WRITE_EVERY_MS);
    }
    await this.#until('rewriting', change);
    for (const member of leaving) this.#crash(member);
    network.isLost = () => false;
    await Promise.all(writes);
  }

  /**
   * A node of a shared store does not hold up the change, because another one goes on. It misses that new replicas decide too, and is back
   * before the old ones delete their data.
   */
  async #nodeMissesPhases(change: Change): Promise<void> {
    if (!(await this.#until('copying', change))) return;
    while (!change.isOver() && change.phase() === 'copying' && !change.isDone())
      await this.#cluster.time.sleep(POLL_MS);
    const back = this.#random.pick(['rewriting', 'switched'] as const);
    const { network } = this.#cluster;
    const away = this.#random.pick(this.#sharing());
    const { process } = away;
    if (!process || process.clock.isPaused) return;
    const isPaused = this.#random.chance(0.3);
    this.#tell(`${away.name} ${isPaused ? 'sleeps' : 'is cut off'} once all stores have copied`);
    if (isPaused) this.#cluster.pause(away);
    // A backlog of messages would tell it at once.
    else network.isLost = (from, to) => from === away.name || to === away.name;
    await this.#until(back, change);
    this.#tell(`${away.name} is back while the layout is ${back}`);
    if (!isPaused) network.isLost = () => false;
    else if (away.process === process) this.#cluster.resume(away);
    const uses: Promise<void>[] = [];
    for (let turn = 0; turn < TURNS_OF_RETURNED && !change.isOver(); turn++) {
      uses.push(this.#quietKeys.useBusyAt(away));
      await this.#cluster.time.sleep(WRITE_EVERY_MS);
    }
    await Promise.all(uses);
  }

  /** What one store sends to another by its stream is lost for some phases. A store that leaves may never send it. */
  async #streamStalls(change: Change): Promise<void> {
    const { network, members } = this.#cluster;
    const leaving = this.#membersOf(leavingIn(change));
    const isLeaving = leaving.length > 0 && this.#random.chance(0.7);
    const phase = this.#random.pick(isLeaving ? CHANGE_PHASES.slice(0, -2) : CHANGE_PHASES);
    if (!(await this.#until(phase, change))) return;
    const sending = this.#random.pick(isLeaving ? leaving : members);
    const following = this.#random.pick(this.#membersOf(change.after));
    if (sending === following) return;
    this.#tell(`the stream from ${sending.name} to ${following.name} stalls while the layout is ${phase}`);
    network.isLost = (from, to, message) =>
      from === sending.name && to === following.name && message.kind === 'replicationBatch';
    await this.#until(isLeaving ? undefined : this.#phaseAfter(phase, 1 + this.#random.below(4)), change);
    network.isLost = () => false;
  }

  /** A disk is lost just when a phase begins. Often that of a new store, when only an old replica still has some of its keys. */
  async #diskIsLost(change: Change): Promise<void> {
    const arriving = change.after.filter((store) => !change.before.includes(store));
    const sole = this.#membersOf(arriving).filter(({ region }) => region === SINGLE_REGION);
    const isSole = sole.length > 0 && this.#random.chance(0.7);
    const phase = isSole ? 'cleaning' : this.#random.pick(CHANGE_PHASES);
    if (!(await this.#until(phase, change))) return;
    const { members } = this.#cluster;
    const candidates = isSole ? sole : this.#membersOf(change.after);
    const lost = this.#random.pick(candidates.filter(({ disk }) => disk instanceof SimulatedDisk));
    if (!members.every(isWhole)) return;
    this.#tell(`wipe ${lost.name} while the layout is ${phase}`);
    this.#onWipe(lost);
    this.#cluster.replaceDisk(lost);
    // Long enough for the others to go on without it.
    this.#restartWithin(lost, 6_000);
  }

  /** One node or all nodes die just when a phase begins. */
  async #crashes(change: Change): Promise<void> {
    const phase = this.#random.pick(CHANGE_PHASES);
    if (!(await this.#until(phase, change))) return;
    const { alive } = this.#cluster;
    const dying = this.#random.chance(0.3) ? alive : [this.#random.pick(this.#cluster.members)];
    for (const member of dying) this.#crash(member);
  }

  #crash(member: Member): void {
    this.#tell(`crash ${member.name}`);
    this.#cluster.crash(member);
    this.#restartWithin(member, 1_500);
  }

  #restartWithin(member: Member, limitMs: number): void {
    this.#cluster.time.at(this.#random.between(10, limitMs), () => {
      if (member.process || !this.#cluster.members.includes(member)) return;
      this.#tell(`restart ${member.name}`);
      void this.#cluster.start(member);
    });
  }
}

function leavingIn({ before, after }: Change): readonly StoreName[] {
  return before.filter((store) => !after.includes(store));
}
