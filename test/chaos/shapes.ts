import type { NodeStore } from '../support/cluster.ts';

/** The storage engines of the regions. */
export const SHAPES = {
  embedded: 'each region has one node with an embedded store',
  mixed:
    'us-east has an embedded store, eu-central two nodes on one PostgreSQL with a Redis, ap-northeast one node on PostgreSQL',
} as const;

export type ShapeName = keyof typeof SHAPES;

export interface RegionShape {
  readonly region: string;
  readonly nodes: readonly string[];
  readonly engine: 'embedded' | 'postgres' | 'external';
  /** Only for an external database. */
  readonly stores?: readonly NodeStore[];
}

const REGIONS = ['us-east', 'eu-central', 'ap-northeast', 'sa-east', 'af-south'] as const;
type Region = (typeof REGIONS)[number];

/** In the mixed shape, the number of nodes in the regions on PostgreSQL. The others have embedded stores. */
const ON_POSTGRES: Partial<Record<Region, number>> = { 'eu-central': 2, 'ap-northeast': 1 };

export function regionsOf(shape: ShapeName, count: number, storeUrl?: string): readonly RegionShape[] {
  return REGIONS.slice(0, count).map((region) => {
    if (storeUrl && region === REGIONS[0]) return onExternalDatabase(region, storeUrl);
    const sharing = shape === 'mixed' ? ON_POSTGRES[region] : undefined;
    const nodes = Array.from({ length: sharing ?? 1 }, (_, at) => `${region}-${at + 1}`);
    return { region, nodes, engine: sharing === undefined ? 'embedded' : 'postgres' };
  });
}

function onExternalDatabase(region: string, store: string): RegionShape {
  const stores = [1, 2].map((number) => ({ name: `${region}-${number}`, store, storeName: region }));
  return { region, nodes: stores.map(({ name }) => name), engine: 'external', stores };
}

export function isShapeName(name: string): name is ShapeName {
  return Object.hasOwn(SHAPES, name);
}
