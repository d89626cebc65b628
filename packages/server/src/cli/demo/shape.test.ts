import { expect, it } from 'vitest';
import { parseShape } from './shape.ts';

const USUAL = ['us-east', 'eu-central', 'ap-northeast'];

it.each([
  [{}, USUAL, USUAL, 1],
  [{ nodesPerRegion: '3' }, USUAL, USUAL, 3],
  [{ zones: '3' }, USUAL, ['us-east'], 3],
  [{ zones: '3', regions: USUAL.join() }, USUAL, USUAL, 3],
  [{ zones: '2' }, ['eu-west', 'us-east'], ['eu-west', 'us-east'], 2],
])(
  'with the flags %j and the setting %j, a demo has the regions %j with %i nodes',
  (flags, setting, regions, nodes) => {
    const { places, nodesPerRegion } = parseShape(flags, setting);
    expect([places.map(({ name }) => name), nodesPerRegion]).toEqual([regions, nodes]);
  },
);
