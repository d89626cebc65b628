// A strong namespace is kept in three regions. A fourth, ap, is nearer to each of them than they are to each other.

import { deepStrictEqual, ifError } from 'node:assert';
import { optionsOf, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import {
  add,
  inBank,
  numbersIn,
  put,
  transact,
} from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { checkResidency } from '../cluster/residency.ts';

const PLACEMENT = { us: 1, eu: 1, sa: 1 };
const REGIONS = { ...PLACEMENT, ap: 1 };
const INSIDE = ['us-1', 'eu-1', 'sa-1'];
const OUTSIDE = 'ap-1';
const ORDERS = 8;

function withCentreOutside({ simulated }: TestCluster): void {
  simulated.network.delayMs = (from, to) => (from === OUTSIDE || to === OUTSIDE ? 15 : 50);
}

/** A client at each node orders from the same stock, which makes its key hot. */
async function order(cluster: TestCluster, nodes: readonly string[], stock: string): Promise<void> {
  await Promise.all(
    nodes.map(async (node) => {
      for (let count = 0; count < ORDERS; count++)
        await transact(cluster, node, [add(stock, 1), put(`${stock}/${node}/${count}`, 'card')]);
    }),
  );
  deepStrictEqual(await numbersIn(cluster, OUTSIDE, [stock]), [nodes.length * ORDERS], 'an order is lost');
}

async function expectOrdersStayInside(cluster: TestCluster): Promise<void> {
  const broken: Error[] = [];
  checkResidency(cluster.simulated, [{ name: 'bank', placement: PLACEMENT }], (error) => broken.push(error));
  try {
    await order(cluster, [...INSIDE, OUTSIDE], 'chairs');
    await order(cluster, INSIDE, 'desks');
  } finally {
    // Orders that go astray may also fail, but that is only the consequence.
    ifError(broken[0]);
  }
}

export function clientOutsideTakesPartInBusyKey(): Promise<void> {
  return inBank(expectOrdersStayInside, { placement: PLACEMENT }, withCentreOutside, REGIONS);
}

/** The others still remember how near that node is. */
export function namespaceMovesAwayFromItsMeetingNode(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    await order(cluster, [...INSIDE, OUTSIDE], 'lamps');
    await cluster.node('us-1').service.namespaces.put('bank', { placement: PLACEMENT }, optionsOf());
    await cluster.time.sleep(30_000);
    await expectOrdersStayInside(cluster);
  };
  return inBank(play, { placement: REGIONS }, withCentreOutside, REGIONS);
}
