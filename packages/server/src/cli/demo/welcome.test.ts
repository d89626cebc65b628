import { expect, it } from 'vitest';
import type { ClusterFile } from '../../config/cluster-file.ts';
import { stub } from '../../node/store/context.testing.ts';
import { PLAIN } from '../fixtures.testing.ts';
import { NO_SECURITY } from './demo-security.ts';
import { suggestionLines, welcomeLines } from './welcome.ts';

/** The welcome of a demo in `/home/demo`, whose regions have these numbers of nodes. */
function welcomeOf(counts: readonly number[], more: object = {}, folder?: string): string {
  const regions = counts.map((length, at) => ({
    name: `r${at}`,
    nodes: Array.from({ length }, (_none, place) => ({
      name: `r${at}-${place}`,
      http: `h:${7_001 + place * counts.length + at}`,
      store: './s',
      ...more,
    })),
  }));
  const features = { hasWan: false, hasConsole: false, redis: [], hasOwnDataDir: folder !== undefined };
  const file = stub<ClusterFile>({ path: '/home/demo/cluster.yaml', regions });
  return welcomeLines(
    file,
    NO_SECURITY,
    features,
    { selfCommand: [], workingDirectory: folder ?? '/home' },
    PLAIN,
  ).join('\n');
}

it.each([
  [undefined, ''],
  ['/home', ' --data-dir demo'],
  ['/home/demo', ' --data-dir .'],
  ['/a/b/c', ' --data-dir /home/demo'],
])("names the user's data directory by its shortest path from %s", (folder, flag) => {
  expect(welcomeOf([1], {}, folder)).toContain(`demo add-node${flag}\n`);
});

it('says where the further nodes of each region are', () => {
  expect(welcomeOf([2, 2])).toContain('Each region has 2 nodes. The others have the next ports, up to 7004.');
  expect(welcomeOf([2, 1])).toContain('Further nodes: r0-1 on port 7003\n');
});

it('lists the nodes of a single region in zones, and says how to crash one', () => {
  const welcome = welcomeOf([3], { zone: 'a' });
  expect(welcome).toMatch(/NODE +ZONE +URL\n(?:● r0-\d +a +http:\/\/h:700\d\n){3}/);
  expect(welcome).toMatch(/write in r0-0, read in r0-2:.*curl http:\/\/h:7003.*kill -9 \$\(cat demo\/r0-2.pid\)/s);
  expect(welcomeOf([3, 3], { zone: 'a' })).toContain('REGION');
});

it('mentions the database and the cache only if there are any', () => {
  expect(welcomeOf([1])).not.toContain('PostgreSQL');
  expect(welcomeOf([1], { store: 'postgres://db:1/a', cache: 'redis://c:2' })).toMatch(/PostgreSQL: c:2.*-h db -p 1/s);
});

it('gives the second command of a step no heading', () => {
  const steps = [
    ['write', 'put'],
    ['', 'get'],
  ] as const;
  expect(suggestionLines(steps, PLAIN)).toEqual(['To write:', 'put', 'get']);
});
