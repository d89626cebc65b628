import { decodeIfKind, encodeMessage } from '@meridian/core/protocol/wire';
import { expect, it } from 'vitest';
import { compareAt, countAtUsAndEu, loseRows } from '../../../../../test/simulation/scenarios/lost-rows.testing.ts';
import * as scenarios from '../../../../../test/simulation/scenarios/lost-rows.ts';
import { onCluster } from '../cluster.testing.ts';

// These scenarios are cheap and guard against data loss, so they also run with the quick tests.
for (const [name, play] of Object.entries(scenarios)) it(name, () => play());

it('a node reports an incomplete peer that has not been notified yet', () =>
  onCluster({ us: 1, eu: 1 }, async (cluster) => {
    const { network } = cluster.simulated;
    const send = network.send.bind(network);
    network.send = (from, to, wire) => {
      const ping = to === 'us-1' && decodeIfKind('ping', wire);
      return send(from, to, ping ? encodeMessage({ ...ping, incomplete: undefined }) : wire);
    };
    await countAtUsAndEu(cluster);
    await loseRows(cluster, 'us-1');
    await compareAt(cluster, 'eu-1');
    expect((await cluster.node('eu-1').service.status.health()).problems.join()).toMatch(/layout refill us-1$/);
  }));
