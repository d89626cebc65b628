import { expect, it } from 'vitest';
import { defaultPlacement } from './default-placement.ts';
import { mayColocateReplicas } from './machines.ts';

/** Each word is a store, as `[ZONE/]HOST`, with a `+` between the hosts of its nodes. */
function regionOf(name: string, text: string) {
  const stores = text.split(' ').map((word, at) => {
    const [hosts = '', zone] = word.split('/').reverse();
    return { name: `${name}-${at}`, zone, peers: hosts.split('+').map((host) => `${host}:${9001 + at}`) };
  });
  return { name, stores, nodes: stores.flatMap((store) => store.peers.map((peer) => ({ store: store.name, peer }))) };
}

it.each([
  [{ us: 1 }, 'all'],
  [{ us: 2 }, 'all'],
  [{ us: 1, eu: 1 }, 'all'],
  [{ us: 5, eu: 1, ap: 1 }, 'all'],
  [{ us: 3 }, { us: 3 }],
  [{ us: 7 }, { us: 3 }],
  [
    { us: 3, eu: 1 },
    { us: 2, eu: 1 },
  ],
  [
    { us: 3, eu: 2 },
    { us: 2, eu: 2 },
  ],
])('places a namespace in the stores %j as %j', (stores, placement) => {
  const regionsOn = (hostOf: (at: number) => string) =>
    Object.entries(stores).map(([name, length]) =>
      regionOf(name, Array.from({ length }, (_none, at) => hostOf(at)).join(' ')),
    );
  const [apart, together] = [regionsOn((at) => `host-${at}`), regionsOn(() => 'host')];
  expect(defaultPlacement(apart)).toEqual(placement);
  expect(defaultPlacement(together)).toBe('all');
});

it.each([
  [{ us: 'a/x a/x a/X' }, 'all'],
  [{ us: 'x x+x x' }, 'all'],
  [{ us: '[fd00::1] [fd00::1] [fd00::2] [fd00::2]' }, { us: 2 }],
  [{ us: 'a/x a/y a/z a/z' }, { us: 3 }],
  [{ us: 'a/x b/x c/x' }, { us: 3 }],
  [{ us: 'x+y x+y x+y' }, { us: 3 }],
  [
    { us: 'x x y y', eu: 'z z' },
    { us: 2, eu: 1 },
  ],
])('places a namespace on the machines %j as %j', (hosts, placement) => {
  const regions = Object.entries(hosts).map(([name, text]) => regionOf(name, text));
  expect(defaultPlacement(regions)).toEqual(placement);
});

it.each([
  ['x x y y', 2, true],
  ['a/x a/y b/z b/z', 3, true],
  ['x x y y', 1, false],
  ['x x x', 3, false],
  ['a/x a/y a/z', 3, false],
  ['a/x a/x b/y b/y', 2, false],
])('on %s, that %i replicas may needlessly share a machine is %s', (hosts, replicas, expected) => {
  expect(mayColocateReplicas(regionOf('us', hosts), replicas)).toBe(expected);
});
