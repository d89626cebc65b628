// @module-tag ci

import { recordKey, type StoreId } from '@meridian/core/base/ids';
import { CATALOG_NAMESPACE, namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { decodeRegister, encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { proposerIdFor } from '@meridian/core/consensus/paxos/ballot';
import { EMPTY_REGISTER, type Proposal, type RegisterState } from '@meridian/core/consensus/paxos/register';
import { decoded } from '@meridian/core/protocol/messages.testing';
import { describe, expect, it } from 'vitest';
import type { Process } from '../../../../../../../test/simulation/cluster/member.ts';
import { until } from '../../../../../../../test/simulation/scenarios/staging.testing.ts';
import { codeOf, type TestCluster, THREE_REGIONS } from '../../../cluster.testing.ts';
import { isAccept, isChosenNotice, isReadResult } from '../register-messages.testing.ts';
import { EXACT, onStrongCluster, type StrongClients } from '../strong-cluster.testing.ts';

/** Three far replicas reply together: of five, those three are a majority. */
const WIDE = { us: 1, eu: 1, ap: 3 };
const NODES = ['us-1', 'eu-1', 'ap-1'] as const;

/** us-1 dies with a change on its way: `reached` have accepted it, and nobody was notified whether it was chosen. */
async function dieProposing(
  clients: StrongClients,
  cluster: TestCluster,
  key: string,
  value: string,
  reached: readonly string[],
): Promise<void> {
  cluster.passes = (from, to, message) => {
    if (from === 'us-1' && isAccept(message)) return reached.includes(to);
    return (
      !(to === 'us-1' && isReadResult(message) && reached.length > 0) && !(from === 'us-1' && isChosenNotice(message))
    );
  };
  const change = clients.put('us-1', key, value, undefined, { timeoutMs: 200 });
  expect(await codeOf(change)).toBe('OUTCOME_UNKNOWN');
  cluster.crash('us-1');
  cluster.passes = () => true;
}

/** us-1, whose disk is full, has a change chosen by the two others. */
async function chooseWithoutOwn(clients: StrongClients, cluster: TestCluster): Promise<void> {
  await clients.put('us-1', 'key', 'one');
  await cluster.settle();
  cluster.disk('us-1').isFull = true;
  await clients.put('us-1', 'key', 'two');
}

/** us-1 is started again, with room on its disk. */
async function startWithRoom(cluster: TestCluster): Promise<void> {
  cluster.crash('us-1');
  cluster.disk('us-1').isFull = false;
  await cluster.start('us-1');
  await cluster.settle();
  await cluster.settle();
}

/** What each of the nodes holds of the key, on its disk. */
function heldBy(cluster: TestCluster, node: string, key: string) {
  const bytes = cluster.disk(node).durableRecord(recordKey(namespaceIdFor(EXACT, 1), key));
  return bytes && decodeRegister(bytes);
}

/** Puts a row there as it might be. */
async function change(cluster: TestCluster, node: string, key: string, state: RegisterState): Promise<void> {
  const { store } = cluster.member(node).process as Process;
  const keys = [recordKey(namespaceIdFor(EXACT, 1), key)];
  const writes = keys.map((one) => ({ key: one, record: encodeRegister(state) }));
  await store.update(keys, () => ({ writes, result: undefined }));
}

describe('the last proposal of a dead proposer', () => {
  it('is finished without a request, with the same result everywhere', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      await cluster.settle();
      await dieProposing(clients, cluster, 'key', 'two', ['eu-1']);
      for (const node of ['eu-1', 'ap-1']) expect(await clients.relaxed(node, 'key')).toBe('one');
      expect(cluster.node('eu-1').metrics().unsettled).toBe(1);
      await cluster.settle();
      // Chosen on us-1 and eu-1, though us-1 never learned of it.
      for (const node of ['eu-1', 'ap-1']) expect(await clients.relaxed(node, 'key')).toBe('two');
      expect(cluster.node('eu-1').metrics().unsettled).toBe(0);
      await cluster.start('us-1');
      await cluster.settle();
      expect(await clients.relaxed('us-1', 'key')).toBe('two');
      await cluster.settle();
      const committed = NODES.map((node) => heldBy(cluster, node, 'key')?.committed?.value?.version);
      expect(committed).toEqual([2, 2, 2]);
    }));

  it('counts in the backlog of its job until it is finished', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      const backlog = () =>
        cluster
          .node('eu-1')
          .metrics()
          .jobs()
          .find(({ name }) => name === 'proposals')?.backlog;
      await dieProposing(clients, cluster, 'key', 'one', ['eu-1']);
      expect(backlog()).toBe(1);
      await cluster.settle();
      expect(backlog()).toBe(0);
    }));

  it('is finished when the proposer comes back and is the only one that has it', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      await cluster.settle();
      await dieProposing(clients, cluster, 'key', 'two', []);
      await cluster.settle();
      expect(await clients.get('eu-1', 'key')).toBe('one');
      await cluster.start('us-1');
      await cluster.settle();
      await cluster.settle();
      expect(cluster.node('us-1').metrics().unsettled).toBe(0);
      const chosen = await clients.get('ap-1', 'key');
      expect(['one', 'two']).toContain(chosen);
      await cluster.settle();
      for (const node of NODES) expect(await clients.relaxed(node, 'key')).toBe(chosen);
    }));

  it('is finished if it has replaced another one that could not be finished', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'other', 'one');
      await cluster.settle();
      const { value } = heldBy(cluster, 'us-1', 'other')!.accepted!;
      const acceptAlone = (round: number) => {
        const ballot = { round, proposer: proposerIdFor('eu-1.lost' as StoreId, 'gone') };
        return change(cluster, 'us-1', 'key', { ...EMPTY_REGISTER, promised: ballot, accepted: { ballot, value } });
      };
      cluster.passes = (_from, to, message) => to !== 'us-1' || !isReadResult(message);
      await acceptAlone(100);
      await until(cluster, 'us-1 tries to finish it', () => cluster.node('us-1').metrics().unsettled === 0);
      await cluster.time.sleep(4_000);
      await acceptAlone(200);
      await cluster.time.sleep(1_500);
      cluster.passes = () => true;
      await cluster.time.sleep(30_000);
      const { accepted, committed } = heldBy(cluster, 'us-1', 'key') ?? {};
      expect(committed).toEqual(accepted);
    }));

  it('is found by a scan after a restart', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      for (let at = 0; at < 20; at++) await clients.put('us-1', `other-${at}`, 'settled');
      await clients.put('us-1', 'key', 'one');
      await cluster.settle();
      await dieProposing(clients, cluster, 'key', 'two', ['eu-1']);
      cluster.crash('eu-1');
      await cluster.start('eu-1');
      expect(cluster.node('eu-1').metrics().unsettled).toBe(0);
      await cluster.settle();
      for (const node of ['eu-1', 'ap-1']) expect(await clients.relaxed(node, 'key')).toBe('two');
    }));

  it('is finished as soon as there is a majority', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      await cluster.settle();
      await dieProposing(clients, cluster, 'key', 'two', ['eu-1']);
      cluster.split('eu-1', 'ap-1');
      await cluster.settle();
      expect(await clients.relaxed('eu-1', 'key')).toBe('one');
      expect(cluster.node('eu-1').metrics().unsettled).toBe(1);
      cluster.heal();
      await cluster.settle();
      await cluster.settle();
      for (const node of ['eu-1', 'ap-1']) expect(await clients.relaxed(node, 'key')).toBe('two');
    }));
});

describe('a node that finishes the proposal of another', () => {
  /** Whether eu-1 warns in its pings, for the next ten seconds, that its stream may lack a chosen value. */
  async function warns(cluster: TestCluster): Promise<boolean> {
    let hasWarned = false;
    cluster.passes = (from, _to, message) => {
      if (from === 'eu-1' && message.kind === 'ping') hasWarned ||= message.unstreamed?.registers === true;
      return true;
    };
    await cluster.time.sleep(10_000);
    return hasWarned;
  }

  it.each([
    { cutOffMs: 0, isLate: false },
    { cutOffMs: 15_000, isLate: true },
  ])('warns its peers only if it is late: cut off for $cutOffMs ms', ({ cutOffMs, isLate }) =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      await cluster.settle();
      await dieProposing(clients, cluster, 'key', 'two', ['eu-1']);
      cluster.passes = (_from, _to, { kind }) => kind !== 'request';
      await cluster.time.sleep(cutOffMs);
      expect(await warns(cluster)).toBe(isLate);
      expect(await clients.relaxed('ap-1', 'key')).toBe('two');
      expect(await warns(cluster)).toBe(false);
    }),
  );

  it('does not warn for a namespace definition that it has missed, which no watcher reads', () =>
    onStrongCluster(THREE_REGIONS, {}, async (_clients, cluster) => {
      const key = recordKey(CATALOG_NAMESPACE, EXACT);
      const chosen = () => decodeRegister(cluster.disk('eu-1').durableRecord(key)!).committed;
      const { ballot } = chosen()!;
      const record = encodeRegister({ ...EMPTY_REGISTER, promised: ballot, missed: ballot });
      await cluster.member('eu-1').process!.store.update([key], () => ({ writes: [{ key, record }], result: 0 }));
      expect(chosen()).toBeUndefined();
      expect(await warns(cluster)).toBe(false);
      expect(chosen()).toBeDefined();
    }));
});

describe('a value that its proposer could not store itself', () => {
  it('is brought to the proposer by another store, even if the proposer died', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await chooseWithoutOwn(clients, cluster);
      await cluster.time.sleep(100);
      await startWithRoom(cluster);
      for (const node of NODES) expect(heldBy(cluster, node, 'key')?.committed?.value?.version).toBe(2);
    }));
});

describe('a value that a reader reported as chosen, and its proposer does not have', () => {
  it('is brought to the proposer', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await chooseWithoutOwn(clients, cluster);
      cluster.passes = (_from, to, message) => !(to === 'us-1' && isChosenNotice(message));
      expect(await clients.get('eu-1', 'key')).toBe('two');
      await cluster.time.sleep(500);
      for (const node of ['eu-1', 'ap-1']) expect(await clients.relaxed(node, 'key')).toBe('two');
      await startWithRoom(cluster);
      for (const node of NODES) expect(heldBy(cluster, node, 'key')?.committed?.value?.version).toBe(2);
    }));
});

describe('a store that alone accepted a repeated proposal', () => {
  it('learns what was chosen, even if it had proposed it itself', () =>
    onStrongCluster(WIDE, { placement: WIDE }, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      await cluster.settle();
      const one = heldBy(cluster, 'us-1', 'key') as RegisterState;
      await clients.put('us-1', 'key', 'two');
      await cluster.settle();
      const two = heldBy(cluster, 'eu-1', 'key')?.accepted as Proposal;
      // What eu-1 proposed when nobody had notified it yet that this was chosen, and reached us-1 only, which had lost its flag.
      const proposer = proposerIdFor(cluster.storeId('eu-1') as StoreId, 'former');
      const ballot = { round: two.ballot.round + 2, proposer };
      await change(cluster, 'us-1', 'key', {
        promised: ballot,
        accepted: { ballot, value: two.value },
        committed: one.committed,
        isHearsay: false,
      });
      expect(await clients.relaxed('us-1', 'key')).toBe('one');
      await cluster.settle();
      await cluster.settle();
      for (const node of [...NODES, 'ap-2', 'ap-3']) expect(await clients.relaxed(node, 'key')).toBe('two');
      expect(heldBy(cluster, 'us-1', 'key')?.committed?.value?.version).toBe(2);
    }));
});

describe('a proposal that only its living proposer has accepted', () => {
  it('is chosen or given up, even if a majority agrees on the value before', () =>
    onStrongCluster(WIDE, { placement: WIDE }, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      await cluster.settle();
      cluster.passes = (from, _to, message) => !(from === 'us-1' && isAccept(message));
      const change = clients.put('us-1', 'key', 'two', undefined, { timeoutMs: 200 });
      expect(await codeOf(change)).toBe('OUTCOME_UNKNOWN');
      cluster.passes = () => true;
      await cluster.settle();
      await cluster.settle();
      // Else it could come up at any time later, where those who agree are away.
      const { accepted, committed } = heldBy(cluster, 'us-1', 'key') as RegisterState;
      expect(accepted).toBe(committed);
      for (const node of [...NODES, 'ap-2', 'ap-3'])
        expect(heldBy(cluster, node, 'key')?.committed?.ballot).toEqual(accepted?.ballot);
    }));
});

describe('a register whose proposer lives', () => {
  it('is not proposed again if a reader reported it before its proposer', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      let news: (() => void)[] = [];
      const { network } = cluster.simulated;
      const send = network.send.bind(network);
      network.send = (from, to, message) => {
        if (from !== 'us-1' || !isChosenNotice(decoded(message))) return send(from, to, message);
        news.push(() => send(from, to, message));
        return true;
      };
      await clients.put('us-1', 'key', 'value');
      expect(await clients.get('eu-1', 'key')).toBe('value');
      await cluster.time.sleep(500);
      expect(news.length).toBeGreaterThan(0);
      expect(cluster.node('ap-1').metrics().unsettled).toBe(1);
      for (const late of news) late();
      news = [];
      await cluster.time.sleep(500);
      for (const node of NODES) expect(cluster.node(node).metrics().unsettled).toBe(0);
    }));

  it('is not read again if its notice has arrived', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      for (let at = 0; at < 5; at++) await clients.put('us-1', `key-${at}`, 'value');
      await cluster.settle();
      let questions = 0;
      cluster.passes = (_from, _to, message) => {
        if (message.kind === 'request' && message.requestId === 'settle') questions += 1;
        return true;
      };
      await cluster.settle();
      expect(questions).toBe(0);
      for (const node of NODES) expect(cluster.node(node).metrics().unsettled).toBe(0);
    }));
});

it('brings a value to a proposer that lacks it, if the others stop before they have proposed it again', () =>
  onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
    await chooseWithoutOwn(clients, cluster);
    cluster.crash('us-1');
    cluster.disk('us-1').isFull = false;
    // A read tells both that the value is chosen, and their rows say so before a new proposal gets through.
    await clients.get('eu-1', 'key');
    cluster.passes = (_from, _to, message) => !isReadResult(message);
    await cluster.time.sleep(7_000);
    for (const node of ['eu-1', 'ap-1']) {
      expect(heldBy(cluster, node, 'key')?.committed?.value?.version).toBe(2);
      cluster.crash(node);
    }
    cluster.passes = () => true;
    await cluster.startAll();
    await cluster.time.sleep(30_000);
    expect(await clients.relaxed('us-1', 'key')).toBe('two');
  }));
