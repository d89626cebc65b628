// @module-tag release/operations

import { expect, it } from 'vitest';
import { Deployment } from '../../uptime/deployment.ts';

it.each([
  ['direct', ['rolling-restart', 'add', 'remove']],
  ['haproxy', ['rolling-restart', 'add', 'remove']],
  ['tcp', ['rolling-restart', 'add', 'remove']],
  // Open-source nginx has no health checks, so the manual says to take a departing node out by hand.
  ['nginx', ['rolling-restart', 'add']],
] as const)('no call fails or ends in doubt in a planned operation: %s', async (front, events) => {
  await using deployment = await Deployment.start(front);
  for (const event of events) {
    const { tallies, errors, wrongResults } = await deployment.measure(event);
    expect({ event, errors, wrongResults }).toEqual({ event, errors: [], wrongResults: [] });
    expect([...tallies].filter(([, { succeeded }]) => succeeded === 0)).toEqual([]);
  }
});
