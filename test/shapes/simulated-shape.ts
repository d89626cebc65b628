import { type Regions, TestCluster } from '@meridian/server/node/cluster.testing';
import { SHAPE, STORES } from './shapes.ts';

/** Long enough for a new region to agree on its layout, and for its nodes to notice a crash. */
const SETTLE_MS = 2_000;

/** A cluster whose first region, which has one node in `regions`, has three in the shape of this process. */
export class ShapedCluster extends TestCluster {
  /** A test with several nodes in its first region, or with three regions, has chosen its own shape, and keeps it. */
  static of(regions: Regions): TestCluster {
    const nodes = Object.values(regions);
    return SHAPE && nodes[0] === 1 && nodes.length < 3 ? new ShapedCluster(regions) : new TestCluster(regions);
  }

  private constructor(regions: Regions) {
    const [first = ''] = Object.keys(regions);
    super({ ...regions, [first]: STORES.length });
    this.changeClusterFile((region) => {
      if (region.name !== first) return region;
      return { ...region, stores: region.stores.map((store, at) => ({ ...store, ...STORES[at] })) };
    });
  }

  /** A test that separates the only nodes of two regions means to separate the regions. */
  override split(left: string, right: string): void {
    const regionOf = (node: string) =>
      this.simulated.members.filter(({ region }) => region === this.member(node).region);
    if (this.member(left).region === this.member(right).region) super.split(left, right);
    else for (const one of regionOf(left)) for (const other of regionOf(right)) super.split(one.name, other.name);
  }

  override async startAll(): Promise<void> {
    const { members } = this.simulated;
    for (const { name } of members) await this.start(name);
    await this.time.sleep(members.length > STORES.length ? 2 * SETTLE_MS : SETTLE_MS);
    if (SHAPE !== 'zone-down') return;
    this.crash(members[2]?.name ?? '');
    await this.time.sleep(SETTLE_MS);
  }
}
