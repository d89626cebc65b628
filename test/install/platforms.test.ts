import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ROOT } from '../tiers/tiers.ts';

const { NODE_PACKAGES, whyUnsupported } = await import(join(ROOT, 'bin/platform.mjs'));

type Locked = Partial<Record<'os' | 'cpu' | 'libc' | 'integrity', string | string[]>> & {
  optionalDependencies?: object;
};
const locked: Record<string, Locked> = JSON.parse(readFileSync(join(ROOT, 'package-lock.json'), 'utf8')).packages;
const nativePackages = Object.entries(locked).flatMap(([path, { optionalDependencies = {} }]) => {
  const names = Object.keys(optionalDependencies).filter((name) => /linux|darwin/.test(name));
  const builds = names.map((name) => locked[`${path}/node_modules/${name}`] ?? locked[`node_modules/${name}`] ?? {});
  return builds.length > 0 ? [{ path, builds }] : [];
});

describe.each([
  ['linux', 'x64'],
  ['linux', 'arm64'],
  ['darwin', 'x64'],
  ['darwin', 'arm64'],
])('%s on %s', (platform, arch) => {
  const fits = ({ os, cpu, libc, integrity }: Locked = {}) =>
    Boolean(integrity && os?.includes(platform) && cpu?.includes(arch) && !libc?.includes('musl'));

  it('has a build of every native package in the lockfile', () => {
    expect(nativePackages.map(({ path }) => path)).toContain('node_modules/rolldown');
    expect(nativePackages.filter(({ builds }) => !builds.some(fits)).map(({ path }) => path)).toEqual([]);
    expect(fits(locked[`node_modules/${NODE_PACKAGES[`${platform}-${arch}`]}`])).toBe(true);
  });

  it.each(['classic-level', 'fs-native-extensions'])('has a prebuilt binary inside %s', (name) => {
    expect(globSync(`node_modules/${name}/prebuilds/${platform}-*${arch}*/*.node`, { cwd: ROOT })).not.toEqual([]);
  });

  it('is supported', () => {
    const glibc = platform === 'linux' ? '2.36' : undefined;
    expect(whyUnsupported({ platform, arch, glibc, node: '26.10.0' })).toBeUndefined();
  });
});

it.each([
  [{ platform: 'win32' }, 'WSL'],
  [{ glibc: undefined }, 'Alpine'],
  [{ arch: 's390x' }, 'linux on s390x'],
  [{ node: '24.24.0' }, 'Node 26.10 or newer'],
  [{ node: '26.9.0' }, 'Node 26.10 or newer'],
])('a machine with %o is told about %s', (difference, text) => {
  expect(whyUnsupported({ platform: 'linux', arch: 'x64', glibc: '2.36', node: '27.0.0', ...difference })).toContain(
    text,
  );
});

it.each(['package.json', 'packages/server/package.json', 'packages/client/package.json'])(
  '%s, which users install, depends on no Node binary',
  (file) => {
    const { dependencies, optionalDependencies } = JSON.parse(readFileSync(join(ROOT, file), 'utf8'));
    const binaries = ['node', '@meridian/runtime', ...Object.values(NODE_PACKAGES)];
    expect(Object.keys({ ...dependencies, ...optionalDependencies }).filter((name) => binaries.includes(name))).toEqual(
      [],
    );
  },
);
