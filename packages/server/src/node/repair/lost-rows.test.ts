import { EXTRA } from '@meridian/core/protocol/extra-fields';
import { hasExtraFields } from '@meridian/core/protocol/messages';
import { expect, it } from 'vitest';
import { compareAt, countAtUsAndEu, loseRows } from '../../../../../test/simulation/scenarios/lost-rows.testing.ts';
import * as scenarios from '../../../../../test/simulation/scenarios/lost-rows.ts';
import { onCluster } from '../cluster.testing.ts';

// These scenarios are cheap and guard against data loss, so they also run with the quick tests.
for (const [name, play] of Object.entries(scenarios)) it(name, () => play());

it('a node reports an incomplete peer that has not been notified yet', () =>
  onCluster({ us: 1, eu: 1 }, async (cluster) => {
    cluster.passes = (_from, to, message) => {
      const extras = to === 'us-1' && hasExtraFields(message) ? (message.at(-1) as [number][]) : [];
      extras.splice(0, extras.length, ...extras.filter(([tag]) => tag !== EXTRA.incomplete));
      return true;
    };
    await countAtUsAndEu(cluster);
    await loseRows(cluster, 'us-1');
    await compareAt(cluster, 'eu-1');
    expect((await cluster.node('eu-1').service.status.health()).problems.join()).toMatch(/layout refill us-1$/);
  }));
