// Only some stores vote on the metadata. It survives the loss of any region, and a revoked token stays revoked.

import { deepStrictEqual, ok, rejects } from 'node:assert';
import { onCluster, optionsOf, type Regions, type TestCluster } from '@meridian/server/node/cluster.testing';
import { untilStable } from '@meridian/server/node/layout/rebalance/changing-cluster.testing';
import { isAccept } from '@meridian/server/node/strong/registers/register-messages.testing';
import { insist } from '../changes/application.ts';
import { Operator } from '../changes/operator.ts';
import { WITH_TOKENS } from '../metadata/administrator.ts';
import { SimulatedDisk } from '../ports/simulated-store.ts';
import { isolate, unlessRejected } from './staging.testing.ts';

const THREE = { us: 1, eu: 1, ap: 1 };
const FOUR = { us: 2, eu: 1, ap: 1 };
const SIX = { us: 4, eu: 1, ap: 1 };

interface Token {
  readonly id: string;
  readonly secret: string;
}

/** Every namespace is on every store, so that no rule for keys stands in for one of the metadata. */
function onBalanced(regions: Regions, play: (operator: Operator, token: Token) => Promise<void>): Promise<void> {
  const operator = new Operator(regions);
  operator.cluster.simulated.accessRules = WITH_TOKENS;
  const placement = regions as Record<string, number>;
  return operator.play(placement, async () => {
    await operator.changeOnline({ voting: 'balanced' });
    await operator.node.service.namespaces.put('default', { placement }, optionsOf());
    await operator.until('the move', () => operator.node.layoutProgress.phase === 'stable');
    const { token, secret } = await operator.node.service.access.createToken('app', ['reader'], null, optionsOf());
    await operator.settle();
    await play(operator, { id: token.id, secret });
  });
}

const revoke = (cluster: TestCluster, node: string, { id }: Token) =>
  cluster.node(node).service.access.revokeToken(id, optionsOf({ timeoutMs: 10_000 }));

const votersOf = async ({ node }: Operator) => (await node.service.layout.agreed(optionsOf())).voters;

function ensureRejected(cluster: TestCluster, node: string, { secret }: Token): void {
  ok(!('service' in cluster.node(node).access.identify(`Bearer ${secret}`)), `${node} accepts a revoked token`);
}

/** A second revocation reads the tokens from a majority of the voters. */
async function ensureGone(cluster: TestCluster, node: string, token: Token): Promise<void> {
  const isFound = await revoke(cluster, node, token).then(
    () => true,
    () => false,
  );
  ok(!isFound, 'a revoked token has come back');
}

async function restartInIsolation(cluster: TestCluster, node: string): Promise<void> {
  cluster.crash(node);
  isolate(cluster, node);
  await cluster.start(node);
}

export function regionWithFourthStoreIsLost(): Promise<void> {
  const operator = new Operator(THREE);
  const { cluster } = operator;
  cluster.simulated.accessRules = WITH_TOKENS;
  return operator.play(THREE, async () => {
    await operator.changeOnline({ add: 'us-2' });
    const { token } = await operator.node.service.access.createToken('app', ['reader'], null, optionsOf());
    for (const node of ['us-1', 'us-2']) cluster.crash(node);
    await cluster.settle();
    const { access, layout, namespaces, status } = cluster.node('eu-1').service;
    const changes = async () => {
      await access.revokeToken(token.id, optionsOf());
      await namespaces.create('more', {}, optionsOf());
      for (const store of ['us-1', 'us-2']) await layout.retire(store, optionsOf());
      return true;
    };
    ok(status.isClusterHealthy(), 'the cluster reports that it has no majority');
    ok(await unlessRejected(changes()), 'the metadata cannot be changed');
  });
}

export function removedVoterPassesItsVoteOn(): Promise<void> {
  return onBalanced(SIX, async (operator) => {
    deepStrictEqual(await votersOf(operator), ['us-1', 'eu-1', 'ap-1']);
    await operator.changeOnline({ remove: 'us-1' });
    deepStrictEqual(await votersOf(operator), ['us-2', 'eu-1', 'ap-1']);
  });
}

/** us-1 has accepted a high ballot that only eu-1 has promised. The voters then change, and go on without both. */
export function formerVoterHasAbandonedProposal(): Promise<void> {
  return onBalanced(FOUR, async (operator, token) => {
    const { cluster } = operator;
    // Each read raises the rounds that this node uses.
    const reads = Array.from({ length: 1_000 }, (_none, at) =>
      cluster.get('us-1', `key-${at}`, { in: 'strong', level: 'strong' }),
    );
    await Promise.all(reads);
    cluster.passes = (from, to, message) => from !== 'us-1' || (to === 'eu-1' && !isAccept(message));
    const { access } = cluster.node('us-1').service;
    await unlessRejected(access.createToken('abandoned', ['reader'], null, optionsOf({ timeoutMs: 2_500 })));
    cluster.crash('us-1');
    cluster.passes = () => true;
    await operator.retire('us-1');
    await operator.changeOnline({ voting: 'balanced' });
    cluster.crash('eu-1');
    await insist(cluster, 'the revocation', () => revoke(cluster, 'us-2', token));
    await operator.restart('us-1');
    await cluster.node('us-1').service.storeComparison.compareRegions('ap', undefined, optionsOf());
    await ensureGone(cluster, 'ap-1', token);
  });
}

/** Only us-1 and eu-1 have the revocation. us-1 then loses it while eu-1 is down, so it must not vote. */
function onVoterThatForgets(diskAfterwards: (cluster: TestCluster) => SimulatedDisk): Promise<void> {
  return onBalanced(SIX, async ({ cluster }, token) => {
    const disk = diskAfterwards(cluster);
    // The others see this write, and so detect a rollback.
    await cluster.put('us-1', 'cart', 'full');
    await cluster.settle();
    for (const node of ['us-2', 'us-3', 'us-4', 'ap-1']) isolate(cluster, node);
    await revoke(cluster, 'us-1', token);
    for (const node of ['us-1', 'eu-1']) cluster.crash(node);
    cluster.heal();
    cluster.member('us-1').disk = disk;
    await cluster.start('us-1');
    await cluster.settle();
    await ensureGone(cluster, 'ap-1', token);
    await cluster.start('eu-1');
    await cluster.settle();
    for (const { name } of cluster.simulated.members) ensureRejected(cluster, name, token);
  });
}

export const voterGetsNewDisk = () => onVoterThatForgets(() => new SimulatedDisk());
export const voterIsRolledBack = () => onVoterThatForgets((cluster) => cluster.disk('us-1').copy());

export function nonVoterGetsNewDiskWhileVoterIsDown(): Promise<void> {
  return onBalanced(SIX, async ({ cluster }) => {
    cluster.crash('eu-1');
    cluster.wipe('us-2');
    await cluster.start('us-2');
    await cluster.settle();
    ok(cluster.node('us-2').isBootstrapped, 'a store that has never voted waits for all voters');
  });
}

const agreedLayout = (cluster: TestCluster) => cluster.node('ap-1').service.layout.agreed(optionsOf());

/** Clients write while the voters change. An operator's later choice stands. */
export function newClusterBalancesItsVoters(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    await cluster.put('eu-2', 'early', 'value', { level: 'quorum' });
    const isBalancing = async () =>
      String((await cluster.node('ap-1').service.status.health()).problems).includes('balancing');
    deepStrictEqual(await isBalancing(), cluster.node('ap-1').layoutProgress.phase !== 'stable');
    await untilStable(cluster);
    deepStrictEqual(await isBalancing(), false);
    deepStrictEqual((await agreedLayout(cluster)).voters, ['us-1', 'eu-1', 'ap-1']);
    const large = ['eu-1', 'eu-2', 'eu-3'];
    for (const node of large) cluster.crash(node);
    await cluster.settle();
    await cluster.node('us-1').service.namespaces.put('meanwhile', {}, optionsOf());
    deepStrictEqual(await cluster.get('ap-1', 'early'), ['value']);
    for (const node of large) await cluster.start(node);
    await cluster.settle();
    const { version } = await agreedLayout(cluster);
    await cluster
      .node('us-1')
      .applyLayout(cluster.simulated.layout.regions, version, { ...optionsOf(), voting: 'all' });
    await untilStable(cluster);
    await cluster.settle();
    await untilStable(cluster);
    deepStrictEqual((await agreedLayout(cluster)).voters.length, 5);
  };
  return onCluster({ us: 1, eu: 3, ap: 1 }, play, ({ simulated }) => {
    simulated.keepsAllVoters = false;
  });
}

export function upgradedClusterKeepsItsVoters(): Promise<void> {
  return onCluster(FOUR, async (cluster) => {
    cluster.simulated.keepsAllVoters = false;
    for (const { name } of cluster.simulated.members) {
      cluster.wipe(name);
      await cluster.start(name);
      await cluster.settle();
    }
    deepStrictEqual([(await agreedLayout(cluster)).voters.length, cluster.node('us-1').layoutProgress.epoch], [4, 0]);
  });
}

export function nonVoterRevokesAndRestarts(): Promise<void> {
  return onBalanced(FOUR, async ({ cluster }, token) => {
    await revoke(cluster, 'us-2', token);
    await restartInIsolation(cluster, 'us-2');
    ensureRejected(cluster, 'us-2', token);
  });
}

/** The store whose stream would bring the revocation is gone. */
export function nonVoterMissesRevocation(): Promise<void> {
  return onBalanced(FOUR, async ({ cluster }, token) => {
    cluster.crash('us-2');
    await revoke(cluster, 'eu-1', token);
    await cluster.time.sleep(100);
    cluster.crash('eu-1');
    await cluster.start('us-2');
    await cluster.time.sleep(3_000);
    ensureRejected(cluster, 'us-2', token);
    await restartInIsolation(cluster, 'us-2');
    ensureRejected(cluster, 'us-2', token);
  });
}

export function retiredStoresWouldBeMostVoters(): Promise<void> {
  return onBalanced(SIX, async (operator) => {
    const lost = ['us-1', 'us-2', 'us-3', 'us-4'];
    for (const store of lost) operator.cluster.crash(store);
    for (const store of lost) await operator.retire(store);
    const { layout } = operator.node.service;
    const { regions, version } = await layout.agreed(optionsOf());
    await rejects(layout.change(regions, version, { ...optionsOf(), voting: 'all' }), { message: /4 of its 6 voters/ });
  });
}

/** No key loses a majority of its replicas. */
export function mostVotersLoseTheirDisks(): Promise<void> {
  return onBalanced(SIX, async (operator, token) => {
    const { cluster } = operator;
    await revoke(cluster, 'us-1', token);
    for (const node of ['us-1', 'eu-1']) cluster.wipe(node);
    for (const node of ['us-1', 'eu-1']) await cluster.start(node);
    await cluster.settle();
    ok(cluster.node('us-2').metrics().openLosses > 0, 'the loss is not reported');
    await operator.acceptLoss();
    await ensureGone(cluster, 'eu-1', token);
  });
}
