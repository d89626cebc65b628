import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { measuredRegions } from '../../config/measured-regions.ts';
import { generateClusterFileText } from './cluster-text.ts';
import type { DemoSettings } from './settings.ts';

const places = measuredRegions().filter(({ name }) => name === 'us-east');
const SETTINGS = {
  places,
  basePort: 7_001,
  nodesPerRegion: 2,
  dataDir: '/d',
  engine: 'leveldb',
  isSecure: false,
} as const;
/** Two initial nodes, and one that was added later. */
const NODES = [1, 1, 2].map((joined, offset) => ({
  region: 'us-east',
  name: `us-${offset}`,
  portOffset: offset,
  joined,
}));
const fileOf = (more: Partial<DemoSettings>, before?: string) =>
  parse(generateClusterFileText(NODES, { ...SETTINGS, ...more }, before));
const valuesOf = (field: string, more: Partial<DemoSettings>): (string | undefined)[] =>
  fileOf(more).regions[0].nodes.map((node: Record<string, string>) => node[field]);
const NONE = [undefined, undefined, undefined];

describe('the cluster file of a demo', () => {
  it.each<[string, Partial<DemoSettings>, unknown[]]>([
    ['zone', {}, ['a', 'b', 'c']],
    ['zone', { nodesPerRegion: 1 }, NONE],
    ['zone', { engine: 'postgres' }, NONE],
    ['joined', {}, [undefined, undefined, 2]],
    ['store', { engine: 'postgres' }, [9001, 9001, 9003].map((port) => expect.stringContaining(`:${port}/`))],
    ['cache', { engine: 'postgres' }, NONE],
    ['cache', { engine: 'postgres', hasCache: true }, NODES.map(() => expect.stringContaining(':9100/'))],
  ])('sets the %s of each node for %j', (field, settings, values) => {
    expect(valuesOf(field, settings)).toEqual(values);
  });

  it("keeps its user's tokens, and adds its own", () => {
    const { access } = fileOf({ isSecure: true }, 'access:\n  tokens:\n    - name: mine\n');
    expect(access.tokens).toMatchObject([{ name: 'mine' }, { name: 'admin' }, { name: 'reader' }]);
  });

  it('needs --secure for limits per token', () => {
    expect(() => fileOf({}, 'limits: { perToken: { perSecond: 5 } }')).toThrow('add --secure');
  });
});
