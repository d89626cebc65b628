import type { BackupSource } from '@meridian/server/restore/read/read-backup';
import { layoutOf, type RegionPlan } from '../cluster/layouts.ts';
import type { Member } from '../cluster/member.ts';
import { Requests } from '../cluster/requests.ts';
import { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { Trace } from '../cluster/trace.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { VirtualTime } from '../ports/virtual-time.ts';
import type { Command } from './advised-operator.ts';
import { callsOf, inVirtualTime, sourceOf } from './simulated-restore.ts';

const TARGET = 'main';
const SETTLED_MS = 5_000;

export interface Setup {
  readonly regions: readonly RegionPlan[];
  readonly isContinuous: boolean;
}

/** The machines of a cluster. A clone of them has a network of its own, and the same backup target. */
export class Machines {
  readonly cluster: SimulatedCluster;
  readonly #requests: Requests;
  readonly #setup: Setup;
  readonly #random: SeededRandom;

  constructor(setup: Setup, random = new SeededRandom(1), time = new VirtualTime()) {
    const trace = new Trace(0);
    this.#setup = setup;
    this.#random = random;
    this.cluster = new SimulatedCluster(layoutOf(setup.regions), time, random.fork(), trace);
    this.cluster.packPeriods = { shortMs: 80_000, longMs: 160_000 };
    if (setup.isContinuous) this.cluster.backupSchedules = [{ name: TARGET, everyMs: 2_000, keepMs: 3_600_000 }];
    this.cluster.backups.onWrite = (_name, _bytes, store) => time.sleep(random.between(1, 30)).then(store);
    this.#requests = new Requests(this.cluster, trace);
  }

  /** Stopped machines with snapshots of these disks and databases. */
  clone(): Machines {
    const clone = new Machines(this.#setup, this.#random.fork(), this.cluster.time);
    Object.assign(clone.cluster, { backups: this.cluster.backups });
    const disks = new Map<string, Member['disk']>(
      this.cluster.members.map(({ storeName, disk }) => [storeName, disk.copy()]),
    );
    for (const member of clone.cluster.members) member.disk = disks.get(member.storeName)!;
    return clone;
  }

  /** Starts the stopped nodes, together with those of `others`. */
  async start(...others: readonly Machines[]): Promise<void> {
    const starts = [this, ...others].flatMap(({ cluster }) =>
      cluster.members.filter(({ process }) => !process).map((member) => cluster.start(member)),
    );
    await inVirtualTime(this.cluster, Promise.all(starts));
    await this.wait();
  }

  stop(): void {
    for (const member of this.cluster.members) this.cluster.crash(member);
  }

  wait(ms = SETTLED_MS): Promise<void> {
    return inVirtualTime(this.cluster, this.cluster.time.sleep(ms));
  }

  get service() {
    return this.cluster.alive[0]!.process!.node.service;
  }

  /** Writes a key, and backs it up. */
  async save(key: string, text: string, level: 'quorum' | 'eventual' = 'quorum'): Promise<void> {
    const value = { body: Buffer.from(text), contentType: 'text/plain', ttlSeconds: null };
    const options = () => this.#requests.options(level);
    await inVirtualTime(this.cluster, this.service.keyValues.put('default', key, value, undefined, options()));
    if (!this.#setup.isContinuous)
      await inVirtualTime(this.cluster, this.service.backups.start({ target: TARGET }, options()));
    await this.wait();
  }

  /** What `status --check` would report about backups. */
  async problems(): Promise<readonly string[]> {
    const healths = this.cluster.alive.map(({ process }) => process!.node.service.status.health());
    const all = await inVirtualTime(this.cluster, Promise.all(healths));
    return all.flatMap(({ problems }) => problems).filter((problem) => problem.includes('backup'));
  }

  /** The command that restores the namespace `default`, into these machines if they run. */
  restore(flags: Partial<BackupSource> = {}): Command {
    const [member] = this.cluster.alive;
    return {
      source: { ...sourceOf(this.cluster), ...flags },
      wanted: { kind: 'namespace', namespace: 'default' },
      ...(member && { cluster: callsOf(member, this.cluster, this.#requests) }),
    };
  }
}
