import { NEWEST } from '../released/releases.ts';
import type { SeededRandom } from '../simulation/ports/seeded-random.ts';
import { LAYOUT_MIXES } from './layout-mixes.ts';
import type { Mix, Nemesis } from './mix.ts';
import { SHARED_MIXES } from './shared-mixes.ts';
import type { RegionPair } from './world.ts';

export type { Mix } from './mix.ts';

/** Longer than every timeout of nodes and clients. The longest is that of a request, 5 s. */
const PAUSE_MS = [6_000, 9_000] as const;
const CALM_MS = [1_000, 3_000] as const;

export const MIXES: readonly Mix[] = [
  {
    name: 'calm',
    description: 'no faults',
    round: ({ wait }) => wait(1_000),
  },
  {
    name: 'kill',
    description: 'kill one region at a time, and restart it',
    round: killAndRestart,
  },
  {
    name: 'pause',
    description: 'pause one or more regions for longer than every timeout',
    round: async (nemesis) => {
      const { world, random, wait } = nemesis;
      const stopped = shuffled(world.regions, random).slice(0, 1 + random.below(world.majority));
      for (const region of stopped) world.pause(region);
      await wait(...PAUSE_MS);
      for (const region of stopped) await world.resume(region);
      await wait(...CALM_MS);
    },
  },
  {
    name: 'halves',
    description: 'split into a majority and a minority',
    round: async ({ world, random, wait }) => {
      const all = shuffled(world.regions, random);
      await world.split(all.slice(0, world.majority), all.slice(world.majority));
      await wait(2_000, 6_000);
      await world.cut([]);
      await wait(...CALM_MS);
    },
  },
  {
    name: 'alone',
    description: 'cut off one region after the other, without a pause in between',
    round: async ({ world, random, wait }) => {
      for (const region of shuffled(world.regions, random)) {
        await world.split(
          [region],
          world.regions.filter((other) => other !== region),
        );
        await wait(1_000, 4_000);
      }
      await world.cut([]);
      await wait(...CALM_MS);
    },
  },
  {
    name: 'ring',
    description: 'every region reaches a majority, but each a different one',
    round: async ({ world, random, wait }) => {
      await world.cut(linksOutsideRing(shuffled(world.regions, random), world.majority));
      await wait(2_000, 6_000);
      if (random.chance(0.3)) {
        await world.cut([]);
        await wait(...CALM_MS);
      }
    },
  },
  {
    name: 'one-way',
    description: 'cut links in one direction: from a region, to a region, or at random',
    round: async ({ world, random, wait }) => {
      await world.cut([], oneWayCut(world.regions, random));
      await wait(2_000, 6_000);
      await world.cut([]);
      await wait(...CALM_MS);
    },
  },
  {
    name: 'clocks',
    description: 'wall clocks jump by up to a day, or drift by fractions of a second',
    needsClocks: true,
    round: async ({ world, random, wait }) => {
      for (const region of shuffled(world.regions, random).slice(0, 1 + random.below(world.regions.length)))
        world.setClock(region, random.pick([3_600, -3_600, 86_400, 30, -30, 0.3, -0.3, 0]));
      await wait(1_000, 4_000);
    },
  },
  {
    name: 'restarts',
    description: 'kill a minority in quick succession, and sometimes all regions, then restart them',
    round: async ({ world, random, wait }) => {
      const all = shuffled(world.regions, random);
      const killed = random.chance(0.3) ? all : all.slice(0, Math.max(1, world.regions.length - world.majority));
      for (const region of killed) {
        await world.kill(region);
        await wait(0, 60);
      }
      await Promise.all(killed.map((region) => world.restart(region)));
      await wait(200, 2_000);
    },
  },
  {
    name: 'wipe',
    description: 'delete the disk of one region, which restarts empty under its old name',
    round: async ({ world, random, wait, isOver }) => {
      const region = random.pick(world.regions);
      await world.wipe(region);
      await wait(500, 2_000);
      await world.restart(region);
      // Wait until the store is bootstrapped again, because losing a second disk before that would lose data.
      while (!isOver() && !(await world.isFilled(region).catch(() => false))) await wait(200);
      await wait(2_000, 4_000);
    },
  },
  {
    name: 'everything',
    description: 'all faults at once, except lost disks',
    round: async (nemesis) => {
      const { world, random, wait } = nemesis;
      const cut = random.below(4);
      if (cut === 0) await world.cut(linksOutsideRing(shuffled(world.regions, random), world.majority));
      else if (cut === 1) await world.cut([], oneWayCut(world.regions, random));
      else if (cut === 2) {
        const all = shuffled(world.regions, random);
        await world.split(all.slice(0, world.majority), all.slice(world.majority));
      } else await world.cut([]);
      if (world.hasFakeClocks && random.chance(0.5))
        world.setClock(random.pick(world.regions), random.pick([3_600, -3_600, 0.3, 0]));
      const [one, other] = shuffled(world.regions, random) as [string, string];
      if (random.chance(0.5)) world.pause(one);
      if (random.chance(0.5)) await world.kill(other);
      await wait(500, 7_000);
      await world.restart(other);
      await world.resume(one);
      await wait(200, 2_000);
    },
  },
  {
    name: 'counters',
    description: 'send increments to all regions, while these are killed, cut off, and lose their disks',
    hasIncrements: true,
    round: (nemesis) => mixOf(nemesis.random.pick(['kill', 'halves', 'restarts', 'wipe'])).round(nemesis),
  },
  {
    name: 'merging',
    description:
      'change carts, hashes, sets and rate limiters in all regions, while these are killed, paused and cut off',
    hasMerges: true,
    round: (nemesis) => mixOf(nemesis.random.pick(['kill', 'pause', 'halves', 'alone', 'restarts'])).round(nemesis),
  },
  {
    name: 'leases',
    description: 'read by lease, while regions are paused, killed, cut off, and lose their disks',
    localReads: 'all',
    round: async (nemesis) => {
      await mixOf(nemesis.random.pick(['pause', 'kill', 'halves', 'one-way', 'wipe'])).round(nemesis);
      // Leases need time to come back.
      await nemesis.wait(...PAUSE_MS);
    },
  },
  {
    name: 'home',
    description: 'the same, and only the region that last wrote a key reads it by lease',
    localReads: 'home',
    round: (nemesis) => mixOf('leases').round(nemesis),
  },
  {
    name: 'bank',
    description: 'move money by transactions, while regions are killed, paused, cut off, and lose their disks',
    hasBank: true,
    round: async (nemesis) => {
      await mixOf(nemesis.random.pick(['kill', 'pause', 'halves', 'ring', 'one-way', 'restarts', 'wipe'])).round(
        nemesis,
      );
      // A ring may be left, in which an empty store could not be bootstrapped.
      await nemesis.world.cut([]);
    },
  },
  {
    name: 'bank-leases',
    description: 'the same with reads by lease',
    hasBank: true,
    localReads: 'all',
    round: (nemesis) => mixOf('leases').round(nemesis),
  },
  {
    name: 'bank-home',
    description: 'the same with reads at home',
    hasBank: true,
    localReads: 'home',
    round: (nemesis) => mixOf('leases').round(nemesis),
  },
  {
    name: 'upgrade',
    description: 'upgrade one node after the other from the previous release, and take them back',
    release: NEWEST,
    hasIncrements: true,
    localReads: 'all',
    isGentle: true,
    round: async ({ world, wait, releasedProgram }) => {
      for (const program of [undefined, releasedProgram]) {
        for (const node of world.nodes) {
          await world.replaceProgram(node, program);
          await wait(300, 1_000);
        }
      }
    },
  },
  ...LAYOUT_MIXES,
  ...SHARED_MIXES,
];

export function mixOf(name: string): Mix {
  const mix = MIXES.find((candidate) => candidate.name === name);
  if (!mix) throw new Error(`Unknown mix ${name}.`);
  return mix;
}

async function killAndRestart({ world, random, wait }: Nemesis): Promise<void> {
  const region = random.pick(world.regions);
  await world.kill(region);
  await wait(200, 3_000);
  await world.restart(region);
  await wait(...CALM_MS);
}

/** Cuts links so that regions form a circle, and each reaches only the neighbours that it needs for a majority. */
export function linksOutsideRing(circle: readonly string[], majority: number): readonly RegionPair[] {
  const count = circle.length;
  if (count === 3) return [[circle[0] as string, circle[1] as string]];
  const reach = Math.ceil((majority - 1) / 2);
  return circle.flatMap((one, at) =>
    circle.slice(at + 1).flatMap((other, offset): readonly RegionPair[] => {
      const distance = Math.min(offset + 1, count - offset - 1);
      return distance > reach ? [[one, other]] : [];
    }),
  );
}

function oneWayCut(regions: readonly string[], random: SeededRandom): readonly RegionPair[] {
  const region = random.pick(regions);
  const others = regions.filter((other) => other !== region);
  const shape = random.below(3);
  if (shape === 0) return others.map((other) => [region, other]);
  if (shape === 1) return others.map((other) => [other, region]);
  const all = regions.flatMap((one) => regions.filter((two) => two !== one).map((two): RegionPair => [one, two]));
  return shuffled(all, random).slice(0, 1 + random.below(all.length / 2));
}

function shuffled<Item>(items: readonly Item[], random: SeededRandom): Item[] {
  const left = [...items];
  const order: Item[] = [];
  while (left.length > 0) order.push(...left.splice(random.below(left.length), 1));
  return order;
}
