import { carries } from '@meridian/core/protocol/messages.testing';
import { isAccept, isChosenNotice, isPrepare } from '@meridian/server/node/strong/registers/register-messages.testing';
import { isWhole, type Member } from '../cluster/member.ts';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { SINGLE_NAMESPACE } from '../cluster/targets.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import { SimulatedServer } from '../ports/simulated-database.ts';
import { CALM } from '../ports/simulated-network.ts';
import { SimulatedDisk } from '../ports/simulated-store.ts';
import type { Fault, Run } from '../runner/parts.ts';
import { damageDisk } from './corrupt-disk.ts';
import { retireForAWhile } from './retirement.ts';

const HOUR_MS = 3_600_000;

/** Injects the faults that the run names at random times, until `stop`. */
export class RandomFaults implements Fault {
  readonly #run: Run;
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #tell: (line: string) => void;
  #isOver = false;
  #isStaged = false;
  #salvaging: Promise<void> | undefined;

  /** Faults that take several steps, while no other begins. Each has the chance that it is the next one. */
  readonly #staged: readonly (readonly [name: string, chance: number, inject: () => void])[] = [
    ['damaged-disks', 0.15, () => this.#wipe()],
    ['damaged-disks', 0.12, () => this.#damage()],
    ['damaged-disks', 0.3, () => this.#stage(this.#wipeOfOneUnheard())],
    ['unheard-writes', 0.3, () => this.#stage(this.#writesUnheard())],
    ['missed-registers', 0.6, () => this.#stage(this.#registersMissed())],
    ['retirements', 0.5, () => this.#retire()],
    ['long-splits', 0.5, () => this.#stage(this.#longSplit())],
  ];

  /** Otherwise one of these is drawn. They overlap. */
  readonly #sudden: readonly (readonly [name: string, inject: () => void])[] = [
    ['bad-network', () => this.#weather()],
    ['bad-network', () => this.#weather()],
    ['bad-network', () => this.#reset()],
    ['splits', () => this.#split()],
    ['splits', () => this.#halves()],
    ['splits', () => this.#oneWay()],
    ['splits', () => this.#ring()],
    ['crashes', () => this.#crash()],
    ['crashes', () => this.#crash()],
    ['crashes', () => this.#powerLoss()],
    ['pauses', () => this.#pause()],
    ['lost-disks', () => this.#wipeOrFailOver()],
    ['wrong-clocks', () => this.#clock()],
    ['disk-errors', () => this.#disk()],
  ];

  constructor(run: Run, random: SeededRandom) {
    this.#run = run;
    this.#cluster = run.cluster;
    this.#random = random;
    this.#tell = run.tell;
  }

  async run(): Promise<void> {
    if (this.#run.has('bad-network') && this.#random.chance(0.6)) this.#weather();
    while (!this.#isOver) {
      await this.#cluster.time.sleep(this.#random.between(100, 1_600));
      if (!this.#isOver) this.#injectFault();
      if (this.#run.restMs > 0 && this.#random.chance(0.3)) await this.#rest();
    }
  }

  async #rest(): Promise<void> {
    const { network, time } = this.#cluster;
    this.#heal();
    network.weather = CALM;
    await time.sleep(this.#random.between(0, this.#run.restMs));
  }

  #injectFault(): void {
    if (this.#isStaged) return;
    const { has } = this.#run;
    const [, , staged] = this.#staged.find(([name, chance]) => has(name) && this.#random.chance(chance)) ?? [];
    const heal = (): void => this.#heal();
    (
      staged ?? this.#random.pick([heal, heal, ...this.#sudden.flatMap(([name, inject]) => (has(name) ? inject : []))])
    )();
  }

  #retire(): void {
    if (this.#cluster.members.every(isWhole))
      this.#stage(retireForAWhile(this.#cluster, this.#random, this.#tell, () => this.#isOver, this.#run.onRetirement));
  }

  #weather(): void {
    const { network } = this.#cluster;
    const isBad = this.#random.chance(0.7);
    network.weather = isBad
      ? {
          loss: this.#random.between(0, 0.3),
          duplication: this.#random.between(0, 0.2),
          reordering: this.#random.between(0, 0.3),
          jitterMs: this.#random.between(1, 40),
        }
      : CALM;
    this.#tell(`weather ${JSON.stringify(network.weather)}`);
  }

  #split(): void {
    const alone = this.#random.pick(this.#cluster.members);
    const others = this.#random.chance(0.5) ? this.#cluster.members : [this.#random.pick(this.#cluster.members)];
    this.#tell(`split ${alone.name} from ${others.map(({ name }) => name).join(' ')}`);
    for (const other of others) {
      if (other !== alone) this.#cutBoth(alone, other);
    }
  }

  #halves(): void {
    const left = this.#cluster.members.filter(() => this.#random.chance(0.5));
    const right = this.#cluster.members.filter((member) => !left.includes(member));
    this.#tell(`halves: ${namesOf(left)} | ${namesOf(right)}`);
    for (const one of left) for (const other of right) this.#cutBoth(one, other);
  }

  /** Each node reaches only its neighbours, so that majorities overlap and no two are the same. */
  #ring(): void {
    const { members } = this.#cluster;
    this.#tell('ring split');
    for (const [at, one] of members.entries()) {
      for (const [otherAt, other] of members.entries()) {
        const steps = Math.abs(at - otherAt);
        // In a ring of three, all are neighbours. So cut the first from the last.
        const isNeighbour = steps <= 1 || (members.length > 3 && steps === members.length - 1);
        if (!isNeighbour && at < otherAt) this.#cutBoth(one, other);
      }
    }
  }

  #cutBoth(one: Member, other: Member): void {
    this.#cluster.network.cut(one.name, other.name);
    this.#cluster.network.cut(other.name, one.name);
  }

  #oneWay(): void {
    const from = this.#random.pick(this.#cluster.members);
    const to = this.#random.pick(this.#cluster.members);
    if (from === to) return;
    this.#tell(`one-way split ${from.name} > ${to.name}`);
    this.#cluster.network.cut(from.name, to.name);
  }

  #heal(): void {
    this.#tell('heal');
    this.#cluster.network.heal();
  }

  #crash(): void {
    const member = this.#random.pick(this.#cluster.members);
    if (!member.process) return;
    this.#tell(`crash ${member.name}`);
    this.#cluster.crash(member);
    // Often restart it so soon that replies to the old process reach the new one.
    this.#restartWithin(member, this.#random.chance(0.3) ? 60 : 6_000);
  }

  #restartWithin(member: Member, limitMs: number): void {
    this.#cluster.time.at(this.#random.between(10, limitMs), () => {
      if (member.process || this.#isOver) return;
      this.#tell(`restart ${member.name}`);
      void this.#cluster.start(member);
    });
  }

  /** Crashes all nodes at once. */
  #powerLoss(): void {
    if (this.#random.chance(0.5)) return;
    this.#tell('all lose power');
    for (const member of this.#cluster.alive) {
      this.#cluster.crash(member);
      this.#restartWithin(member, 1_500);
    }
  }

  /** Stops a process for longer than any timeout. */
  #pause(): void {
    const member = this.#random.pick(this.#cluster.members);
    const { process } = member;
    if (!process || process.clock.isPaused) return;
    this.#tell(`pause ${member.name}`);
    this.#cluster.pause(member);
    this.#cluster.time.at(this.#random.between(500, 9_000), () => {
      if (member.process !== process) return;
      this.#tell(`resume ${member.name}`);
      this.#cluster.resume(member);
    });
  }

  /** A standby may lack the last commits of a database, so a failover counts as a lost disk. */
  #wipeOrFailOver(): void {
    const member = this.#random.pick(this.#cluster.members);
    if (!(member.disk instanceof SimulatedServer)) this.#wipe();
    else if (this.#cluster.members.every(isWhole)) {
      this.#tell(`database of ${member.name} fails over`);
      this.#run.onWipe(member);
      member.disk.failOver();
    }
  }

  /** Loses one disk at a time. A second loss before the first store is bootstrapped again could destroy acknowledged writes. */
  #wipe(): void {
    const member = this.#random.pick(this.#cluster.members.filter(({ disk }) => disk instanceof SimulatedDisk));
    if (!this.#cluster.members.every(isWhole)) return;
    this.#lose(member);
    // Sometimes the new store reaches one of the others only later.
    const other = this.#random.pick(this.#cluster.members);
    if (other !== member && this.#random.chance(0.4)) {
      this.#tell(`split ${member.name} from ${other.name}`);
      this.#cutBoth(member, other);
    }
    this.#restartWithin(member, this.#run.has('damaged-disks') ? 300 : 3_000);
    const others = this.#cluster.members.filter((candidate) => candidate !== member);
    void this.#cutOffOnceBootstrapped(member, others).catch(() => undefined);
  }

  /** Corrupts the files that hold one namespace. The node starts again with what could be salvaged. This counts as a lost disk. */
  #damage(): void {
    const member = this.#random.pick(this.#cluster.members.filter(({ disk }) => disk instanceof SimulatedDisk));
    if (!this.#cluster.members.every(isWhole)) return;
    // Nothing could bring back the keys of an only replica.
    const namespace = this.#random.pick(
      this.#run.workloads.flatMap(({ namespaces }) => namespaces).filter((one) => one !== SINGLE_NAMESPACE),
    );
    this.#tell(`the files of ${namespace.name} are damaged at ${member.name}`);
    this.#run.onWipe(member);
    const lost = { from: this.#cluster.keyIn(namespace, ''), to: this.#cluster.keyIn(namespace, '~') };
    this.#salvaging = damageDisk(this.#cluster, member, lost).then(() => this.#restartWithin(member, 300));
    this.#stage(this.#salvaging);
  }

  #lose(member: Member): void {
    this.#tell(`wipe ${member.name}`);
    this.#run.onWipe(member);
    this.#cluster.replaceDisk(member);
  }

  /** Injects no other fault until this one ends. */
  #stage(play: Promise<void>): void {
    this.#isStaged = true;
    const end = () => {
      this.#isStaged = false;
    };
    play.then(end, end);
  }

  /** After a calm moment, one store is cut off for so long that the others could remove the values that it keeps alive. */
  async #longSplit(): Promise<void> {
    const { network, members, time } = this.#cluster;
    this.#heal();
    network.weather = CALM;
    await time.sleep(this.#random.between(2_000, 3_000));
    if (this.#isOver) return;
    const { storeName } = this.#random.pick(members);
    this.#tell(`long split of ${storeName} from all others`);
    for (const one of members.filter((member) => member.storeName === storeName))
      for (const other of members) if (other.storeName !== storeName) this.#cutBoth(one, other);
    await time.sleep(this.#random.between(5_000, 7_000));
  }

  /** Loses all writes that one node sends for a while. Its readers then see values that a majority may lack. */
  async #writesUnheard(): Promise<void> {
    const { network, members, time } = this.#cluster;
    const writing = this.#random.pick(members);
    this.#tell(`what ${writing.name} writes comes to no other`);
    network.isLost = (from, _to, message) =>
      from === writing.name && (isChosenNotice(message) || carries(message, 'merge'));
    await time.sleep(this.#random.between(200, 2_000));
    network.isLost = () => false;
  }

  /**
   * For a while, one node gets nothing that others write, but all their questions. So it keeps values that were deleted since, which must
   * not be removed yet. What it misses comes after it has agreed to other removals. Sometimes the others do not tell each other either what is
   * chosen. Then a new value can be on two stores, of which only its writer knows that it is chosen.
   */
  async #registersMissed(): Promise<void> {
    const { network, members, time } = this.#cluster;
    const missing = this.#random.pick(members);
    this.#heal();
    this.#tell(`${missing.name} misses what the others write`);
    const isLostToAll = this.#random.chance(0.3) ? isChosenNotice : () => false;
    network.isLost = (_from, to, message) =>
      isLostToAll(message) || (to === missing.name && (isAccept(message) || isChosenNotice(message)));
    await time.sleep(this.#random.between(3_000, 7_000));
    network.isLost = () => false;
  }

  /**
   * For a while, one node's prepares are lost, and what a second node reports as chosen. Then the disk of the second is lost.
   * Its new store learns of the promises before the proposals accepted below them, and gets those proposals from the only
   * replica that has them.
   */
  async #wipeOfOneUnheard(): Promise<void> {
    const { network, members, time } = this.#cluster;
    const lost = this.#random.pick(members.filter(({ disk }) => disk instanceof SimulatedDisk));
    const promising = this.#random.pick(members.filter((member) => member !== lost));
    const others = members.filter((member) => member !== lost && member !== promising);
    if (!members.every(isWhole)) return;
    this.#tell(`${promising.name} asks for promises unheard, and ${lost.name} says unheard what is chosen`);
    network.isLost = (from, to, message) =>
      (from === promising.name && isPrepare(message)) ||
      (from === lost.name && (isChosenNotice(message) || (to === promising.name && message.kind === 'request')));
    await time.sleep(this.#random.between(200, 1_200));
    network.isLost = () => false;
    if (this.#isOver || !members.every(isWhole)) return;
    for (const other of others) for (const one of [lost, promising]) this.#cutBoth(one, other);
    this.#lose(lost);
    this.#restartWithin(lost, 100);
    await time.sleep(this.#random.between(500, 1_500));
    if (this.#isOver) return;
    for (const other of others) network.fix(lost.name, other.name);
    await this.#cutOffOnceBootstrapped(lost, others);
  }

  /** Cuts off a replica once a new store is bootstrapped. The new store must then reply with what it has learned. */
  async #cutOffOnceBootstrapped(bootstrapped: Member, candidates: readonly Member[]): Promise<void> {
    const { time, members } = this.#cluster;
    for (let tries = 0; !bootstrapped.process?.node.isBootstrapped; tries++) {
      if (tries > 400 || this.#isOver) return;
      await time.sleep(25);
    }
    if (this.#isOver || this.#random.chance(0.3)) return;
    const alone = this.#random.pick(candidates);
    this.#tell(`split ${alone.name} from all, once ${bootstrapped.name} is filled`);
    for (const other of members) if (other !== alone) this.#cutBoth(alone, other);
  }

  #reset(): void {
    const left = this.#random.pick(this.#cluster.members);
    const right = this.#random.pick(this.#cluster.members);
    if (left !== right) this.#cluster.network.breakConnection(left.name, right.name);
  }

  #clock(): void {
    const member = this.#random.pick(this.#cluster.members);
    const offsetMs = this.#random.pick([0, 0, HOUR_MS, -HOUR_MS, 50, -50]);
    this.#tell(`clock of ${member.name} off by ${offsetMs} ms`);
    this.#cluster.jumpClock(member, offsetMs);
  }

  #disk(): void {
    const member = this.#random.pick(this.#cluster.members);
    const { disk, name } = member;
    if (disk instanceof SimulatedServer) {
      this.#database(member, disk);
      return;
    }
    const kind = this.#random.below(3);
    this.#tell(`disk of ${name}: ${['slow', 'failing', 'full'][kind]}`);
    if (kind === 0) disk.slowness = this.#random.between(5, 100);
    if (kind === 1) disk.failureShare = this.#random.between(0.05, 0.5);
    if (kind === 1) disk.doubtShare = this.#random.pick([0, 0.5]);
    if (kind === 2) disk.isFull = true;
    this.#cluster.time.at(this.#random.between(200, 3_000), () => fix({ disk }));
  }

  #database(member: Member, server: SimulatedServer): void {
    const kind = this.#random.below(3);
    this.#tell(`database of ${member.name}: ${['slow', 'breaking connections', 'down'][kind]}`);
    if (kind === 0) server.slowness = this.#random.between(5, 100);
    if (kind === 1) server.breakShare = this.#random.between(0.05, 0.5);
    if (kind === 2) server.stop();
    this.#cluster.time.at(this.#random.between(200, 4_000), () => fix({ disk: server }));
  }

  /** Ends all faults: repairs links, disks and clocks, and starts all processes. */
  async stop(): Promise<void> {
    this.#isOver = true;
    await this.#salvaging;
    this.#cluster.network.weather = CALM;
    this.#cluster.network.isLost = () => false;
    this.#cluster.network.heal();
    for (const member of this.#cluster.members) {
      fix(member);
      this.#cluster.resume(member);
      if (this.#run.has('wrong-clocks')) this.#cluster.jumpClock(member, 0);
      if (!member.process) await this.#cluster.start(member);
    }
  }
}

function fix({ disk }: Pick<Member, 'disk'>): void {
  disk.slowness = 1;
  if (disk instanceof SimulatedServer) {
    disk.breakShare = 0;
    disk.isDown = false;
    return;
  }
  disk.failureShare = 0;
  disk.doubtShare = 0;
  disk.isFull = false;
}

function namesOf(members: readonly Member[]): string {
  return members.map(({ name }) => name).join(' ');
}
