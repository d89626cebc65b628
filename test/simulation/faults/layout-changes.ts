import { MeridianError } from '@meridian/core/base/errors';
import type { NodeName, RegionName, StoreName } from '@meridian/core/base/ids';
import type { Layout, LayoutRegion } from '@meridian/core/cluster/placement/layout';
import { CHANGE_PHASES, type LayoutPhase } from '@meridian/core/cluster/placement/layout-phases';
import { withStoreHistory } from '@meridian/core/cluster/placement/plan/continued-layout';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { untilChanged } from '../cluster/waits.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import { SimulatedDisk } from '../ports/simulated-store.ts';
import type { Fault, KeysInChange, Run } from '../runner/parts.ts';
import { LayoutFaults } from './layout-faults.ts';
import { steerAtRandom } from './layout-steering.ts';

const APPLY_MS = 4_000;
const nothing = async (): Promise<void> => undefined;
const NO_KEYS: KeysInChange = { run: nothing, writeAt: nothing, useBusyAt: nothing };
const STORES_MAX = 3;
const MORE_REGION = 'af-south' as RegionName;
const EMPTY_REGION: LayoutRegion = { name: MORE_REGION, latitude: 0, longitude: 0, stores: [], nodes: [] };

/** Changes the layout again and again while the cluster runs: stores and regions join and leave. Some changes are paused or cancelled. */
export class LayoutChanges implements Fault {
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #tell: (line: string) => void;
  readonly #quietKeys: KeysInChange;
  readonly #faults: LayoutFaults;
  /** Of stores that have left. */
  readonly #disksLeft = new Map<StoreName, SimulatedDisk>();
  /** That of the last change, when the present one began. */
  #epoch = 0;
  #isOver = false;
  #isInjecting = false;

  constructor({ cluster, tell, onWipe, workloads }: Run, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
    this.#tell = tell;
    this.#quietKeys = workloads.flatMap((workload) => workload.keysInChange?.(random.fork()) ?? [])[0] ?? NO_KEYS;
    this.#faults = new LayoutFaults(cluster, random.fork(), tell, onWipe, this.#quietKeys);
  }

  /** A fault that waits for a phase can outlast all others, so the time for the change counts from its end. */
  async finish(): Promise<void> {
    await untilChanged(this.#cluster, () => !this.#isInjecting);
    await untilChanged(this.#cluster, () => !this.#cluster.isChanging);
  }

  stop(): void {
    this.#isOver = true;
  }

  async run(): Promise<void> {
    const { time } = this.#cluster;
    while (!this.#isOver) {
      await time.sleep(this.#random.between(0, 1_500));
      if (this.#isOver) return;
      if (this.#cluster.isChanging) continue;
      this.#cluster.isChanging = true;
      const { layout } = this.#cluster;
      const { regions } = this.#nextLayout();
      await this.#change({ ...layout, regions: withStoreHistory(layout.regions, regions) });
      this.#cluster.isChanging = false;
    }
  }

  async #change(after: Layout): Promise<void> {
    const { time } = this.#cluster;
    const before = this.#cluster.layout;
    this.#epoch = Math.max(this.#epoch, ...this.#progress().map(({ epoch }) => epoch));
    this.#tell(`change the layout to ${describe(after)}`);
    // From here on the request may take effect at any time.
    this.#cluster.beginChange(after);
    while (!(await this.#apply(after))) {
      if (this.#isOver && !this.#mayHaveBegun()) {
        this.#cluster.endChange(before);
        return;
      }
      await time.sleep(300);
    }
    await this.#startNew(after);
    let reached: Layout | undefined;
    const isOver = () => reached !== undefined;
    const phase = () => this.#phase();
    const isDone = () => this.#progress().some((one) => one.phase === phase() && one.unfinishedStores.length === 0);
    const played = Promise.all([
      steerAtRandom(this.#cluster, this.#random.fork(), this.#tell, phase, isOver),
      this.#quietKeys.run(isOver),
      this.#isOver
        ? undefined
        : this.#inject({ phase, isDone, isOver, before: storesOf(before), after: storesOf(after) }),
    ]);
    played.catch(() => undefined);
    while (!reached) {
      await time.sleep(100);
      reached = [before, after].find((layout) => this.#isInForce(layout));
    }
    await played;
    const nodes = nodesOf(reached);
    for (const member of this.#cluster.members.filter(({ name }) => !nodes.some((node) => node.name === name))) {
      this.#cluster.remove(member);
      if (member.disk instanceof SimulatedDisk) this.#disksLeft.set(member.storeName, member.disk);
    }
    this.#cluster.endChange(reached);
    this.#tell(`the layout is ${describe(reached)}`);
  }

  async #inject(change: Parameters<LayoutFaults['inject']>[0]): Promise<void> {
    this.#isInjecting = true;
    await this.#faults.inject(change).finally(() => {
      this.#isInjecting = false;
    });
  }

  #progress() {
    return this.#cluster.alive.flatMap(({ process }) => process?.node.layoutProgress ?? []);
  }

  #mayHaveBegun(): boolean {
    return this.#progress().some(({ phase }) => phase !== 'stable');
  }

  /** The furthest phase that any node knows of. */
  #phase(): LayoutPhase {
    const phases = this.#progress().map(({ phase }) => CHANGE_PHASES.indexOf(phase));
    return CHANGE_PHASES[Math.max(...phases)] ?? 'stable';
  }

  /** Whether the change has ended with this layout, and all nodes of it know that. */
  #isInForce(layout: Layout): boolean {
    const names = nodesOf(layout).map(({ name }) => name);
    return names.every((name) => {
      const figures = this.#cluster.members.find((member) => member.name === name)?.process?.node.metrics();
      if (!figures) return false;
      const { phase, epoch, unfinishedStores } = figures.layout;
      const known = [name, ...figures.peers.map(({ node }) => node)];
      // The first epoch of a change is the next one after the last change. It is never the last.
      const isOver = phase === 'stable' && epoch > this.#epoch + 1 && unfinishedStores.length === 0;
      return isOver && known.length === names.length && names.every((one) => known.includes(one));
    });
  }

  /** Whether the change has begun. */
  async #apply(after: Layout): Promise<boolean> {
    if (this.#mayHaveBegun()) return true;
    const process = this.#random.pick(this.#cluster.members).process;
    if (!process) return false;
    const options = { requestId: 'layout', level: 'strong', timeoutMs: APPLY_MS } as const;
    const applying = process.node.service.layout
      .agreed(options)
      .then(({ version }) => process.node.applyLayout(after.regions, version, options));
    try {
      // A process that crashes never responds.
      const silence = this.#cluster.time.sleep(2 * APPLY_MS).then(() => undefined);
      return (await Promise.race([applying, silence])) !== undefined;
    } catch (error) {
      if (!(error instanceof MeridianError)) throw error;
      return false;
    }
  }

  async #startNew(after: Layout): Promise<void> {
    for (const node of nodesOf(after)) {
      if (this.#cluster.members.some(({ name }) => name === node.name)) continue;
      const disk = this.#random.chance(0.5) ? this.#disksLeft.get(node.store) : undefined;
      if (disk) this.#tell(`${node.name} comes back with its old disk`);
      await this.#cluster.start(this.#cluster.addMember(node, after, disk));
    }
  }

  #nextLayout(): Layout {
    const { layout } = this.#cluster;
    const kind = this.#random.below(5);
    if (kind <= 1) {
      if (layout.regions.length === 1)
        return { ...layout, regions: layout.regions.map((one) => this.#withAnother(one)) };
      const kept =
        layout.regions.find(({ nodes }) => nodes.length !== storesIn(nodes)) ?? this.#random.pick(layout.regions);
      return { ...layout, regions: layout.regions.map((one) => (one === kept ? one : this.#withAnother(one))) };
    }
    const more = layout.regions.find(({ name }) => name === MORE_REGION);
    if (kind === 2)
      return {
        ...layout,
        regions: more
          ? layout.regions.filter((region) => region !== more)
          : [...layout.regions, this.#withOneMore(EMPTY_REGION)],
      };
    const region = this.#random.pick(layout.regions.filter(({ nodes }) => nodes.length === storesIn(nodes)));
    const isLess =
      region.stores.length > this.#storesNeededIn(region) &&
      (region.stores.length >= STORES_MAX || this.#random.chance(0.5));
    const leaving = isLess ? this.#random.pick(region.stores).name : undefined;
    const changed = leaving ? without(region, leaving) : this.#withOneMore(region);
    return { ...layout, regions: layout.regions.map((other) => (other === region ? changed : other)) };
  }

  #storesNeededIn({ name }: LayoutRegion): number {
    const placements = [...this.#cluster.moved.values()].flat();
    return Math.max(1, ...placements.map((placement) => (placement === 'all' ? 1 : (placement[name] ?? 0))));
  }

  /** A new store instead of one that leaves. If that happens in most regions at once, old and new replicas have hardly any in common. */
  #withAnother(region: LayoutRegion): LayoutRegion {
    if (region.nodes.length !== storesIn(region.nodes)) return region;
    return without(this.#withOneMore(region), this.#random.pick(region.stores).name);
  }

  /** Sometimes with the name of a store that has left. */
  #withOneMore(region: LayoutRegion): LayoutRegion {
    let number = 1;
    while (region.stores.some(({ name }) => name === `${region.name}-${number}`)) number += 1;
    if (this.#random.chance(0.5)) number = 10 + this.#cluster.time.eventsFired;
    const name = `${region.name}-${number}`;
    const store = { name: name as StoreName, region: region.name, capacity: 1 + this.#random.below(2) };
    const node = { name: name as NodeName, region: region.name, store: store.name, http: '-', peer: '-' };
    return { ...region, stores: [...region.stores, store], nodes: [...region.nodes, node] };
  }
}

function storesOf({ regions }: Layout): readonly StoreName[] {
  return regions.flatMap(({ stores }) => stores.map(({ name }) => name));
}

function storesIn(nodes: LayoutRegion['nodes']): number {
  return new Set(nodes.map(({ store }) => store)).size;
}

function without(region: LayoutRegion, store: StoreName): LayoutRegion {
  return {
    ...region,
    stores: region.stores.filter(({ name }) => name !== store),
    nodes: region.nodes.filter((node) => node.store !== store),
  };
}

function nodesOf({ regions }: Layout): LayoutRegion['nodes'] {
  return regions.flatMap(({ nodes }) => nodes);
}

function describe({ regions }: Layout): string {
  return regions.map(({ stores }) => stores.map(({ name }) => name).join('+')).join(' ');
}
