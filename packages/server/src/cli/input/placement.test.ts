import { expect, it } from 'vitest';
import { localReadsOf, parsePlacementFlag, placementText } from './placement.ts';

it('reads lists of regions with spaces, and the words that stand for such lists', () => {
  expect(['us=1, eu-2=10', 'all'].map(parsePlacementFlag).map(placementText)).toEqual(['us=1,eu-2=10', 'all']);
  expect(['us, eu', 'all', 'home', 'none'].map(localReadsOf)).toEqual([['us', 'eu'], 'all', 'home', 'none']);
});

it.each(['us=1,eu', 'us=1.5', 'us=1 eu=1'])('does not take a part of the placement %s', (text) => {
  expect(() => parsePlacementFlag(text)).toThrow('Expected regions');
});
