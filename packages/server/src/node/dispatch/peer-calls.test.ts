import type { NamespaceId, NodeName, RecordKey, StoreId } from '@meridian/core/base/ids';
import { LAYOUT_DEFINITION_NAME } from '@meridian/core/cluster/definitions/layout-definition';
import { definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import { encodeQuestions } from '@meridian/core/consensus/codec/register-question-codec';
import type { Call } from '@meridian/core/protocol/calls';
import { MESSAGES } from '@meridian/core/protocol/messages';
import { carries } from '@meridian/core/protocol/messages.testing';
import { encodeMessage } from '@meridian/core/protocol/wire';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { expect, it } from 'vitest';
import { holdBack, isolate, until } from '../../../../../test/simulation/scenarios/staging.testing.ts';
import { onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { placeKeysDifferently } from '../layout/other-layout.testing.ts';
import { permitExpired } from '../runtime/errors.ts';
import { storedKey } from '../store/context.testing.ts';

const KEY = storedKey('key');
const LAYOUT = definitionKey(LAYOUT_DEFINITION_NAME);
const ANSWERED = 'answered';
const REJECTED = 'REPLICA_UNAVAILABLE';
const QUERY = encodeQuestions([{ kind: 'query', members: [] }]);
const WRITE: Call = {
  kind: 'write',
  write: {
    key: KEY,
    mutation: { kind: 'put', value: { body: Buffer.from('late'), contentType: 'text/plain', ttlMs: null } },
    context: undefined,
    session: EMPTY_VECTOR,
  },
  level: 'eventual',
};
const READ: Call = { kind: 'read', key: KEY };
const NAMESPACE = 'default.1' as NamespaceId;
const RANGE = { from: KEY, to: `${KEY}z` as RecordKey, rowsMax: 10, bytesMax: 1_000 };
const TWO_NODES = { us: 1, ap: 1 };

type Calls = Readonly<Record<string, Call>>;

let lastId = 0;

/** Sends us-1 a call in the name of ap-1. Resolves with the code of its failure, if it has one. */
function outcomeOf(cluster: TestCluster, call: Call, epoch = 0): Promise<string> {
  const { network } = cluster.simulated;
  const id = ++lastId;
  const request = encodeMessage({ kind: 'request', id, requestId: 'test', timeoutMs: 1_000, epoch, call });
  return new Promise((resolve) => {
    const { passes } = cluster;
    cluster.passes = (from, to, message) => {
      if (message.kind === 'request' && message.id === id) return true;
      if (message.kind !== 'response' || message.id !== id) return passes(from, to, message);
      resolve(message.failure?.code ?? ANSWERED);
      return false;
    };
    expect(network.send('ap-1' as NodeName, 'us-1' as NodeName, request)).toBe(true);
  });
}

async function expectAll(cluster: TestCluster, calls: Calls, expected: string, epoch?: number): Promise<void> {
  const outcomes = Object.entries(calls).map(async ([name, call]) => [name, await outcomeOf(cluster, call, epoch)]);
  expect(await Promise.all(outcomes)).toEqual(Object.keys(calls).map((name) => [name, expected]));
}

const rowOf = (cluster: TestCluster, key = KEY) =>
  [key, cluster.disk('us-1').durableRecord(key) as Uint8Array] as const;

it('lets a retired store read only the layout, until it knows that it must be bootstrapped', () =>
  onCluster(THREE_REGIONS, async (cluster) => {
    await cluster.put('us-1', 'key', 'value');
    const reads: Calls = {
      'a key': READ,
      'many keys': { kind: 'readMany', keys: [LAYOUT, KEY] },
      registers: { kind: 'register', keys: [KEY], questions: QUERY },
      'the keys of a step': { kind: 'readStep', keys: [KEY] },
      'a range': { kind: 'scan', ...RANGE, isFingerprints: false },
      'a range in reverse': { kind: 'scanBack', ...RANGE, isWithoutDeleted: false },
      'changes for watchers': {
        kind: 'watch',
        namespace: NAMESPACE,
        store: cluster.storeId('us-1') as StoreId,
        scopes: [{ text: '', isPrefix: true }],
        from: null,
        waitMs: 0,
      },
    };
    await expectAll(cluster, reads, ANSWERED);
    isolate(cluster, 'ap-1');
    await cluster.settle();
    await cluster.node('us-1').service.layout.retire('ap-1', optionsOf({ level: 'strong' }));

    cluster.passes = (_from, to) => to !== 'ap-1';
    cluster.heal();
    await cluster.time.sleep(1_000);
    await expectAll(cluster, reads, REJECTED);
    await expectAll(cluster, { layout: { kind: 'register', keys: [LAYOUT], questions: QUERY } }, ANSWERED);

    // Without consensus, the others cannot take the store back.
    cluster.passes = (_from, _to, message) => message.kind !== 'replicationBatch' && !carries(message, 'register');
    await until(cluster, 'ap-1 knows that it was retired', () => !cluster.node('ap-1').isBootstrapped);
    await cluster.time.sleep(1_000);
    await expectAll(cluster, reads, ANSWERED);
  }));

it.each(['another cluster file', 'another phase of a change'])(
  'shares the layout, but no data, with a node that follows %s',
  (difference) =>
    onCluster(TWO_NODES, async (cluster) => {
      await cluster.put('us-1', 'key', 'value');
      const data: Calls = {
        read: READ,
        rows: { kind: 'merge', rows: [rowOf(cluster, LAYOUT), rowOf(cluster)] },
        'no rows': { kind: 'merge', rows: [] },
      };
      await expectAll(cluster, data, ANSWERED);
      const epoch = difference === 'another cluster file' ? 0 : 2;
      if (epoch === 0) {
        placeKeysDifferently(cluster, 'ap-1');
        await cluster.settle();
      }
      await expectAll(cluster, data, REJECTED, epoch);
      const others: Calls = {
        'the layout': { kind: 'merge', rows: [rowOf(cluster, LAYOUT)] },
        fetch: { kind: 'fetch', keys: [LAYOUT] },
        status: { kind: 'status' },
        backup: { kind: 'backup', target: null, publicKey: null },
        subscribers: {
          kind: 'subscribers',
          namespace: NAMESPACE,
          subscriptionKind: 'channel',
          names: null,
          prefix: '',
        },
      };
      await expectAll(cluster, others, ANSWERED, epoch);
    }),
);

it('rejects rows of which it is no replica', () =>
  onCluster(TWO_NODES, async (cluster) => {
    await cluster.node('us-1').service.namespaces.put('far', { placement: { ap: 1 } }, optionsOf());
    await cluster.put('ap-1', 'key', 'value', { in: 'far' });
    const key = storedKey('key', 'far');
    expect(
      await outcomeOf(cluster, { kind: 'merge', rows: [[key, cluster.disk('ap-1').durableRecord(key) as Uint8Array]] }),
    ).toBe(REJECTED);
    expect(cluster.disk('us-1').durableRecord(key)).toBeUndefined();
  }));

it.each(['was paused', 'slept'])('rejects a write without a permit that has waited while it %s', (how) =>
  onCluster(TWO_NODES, async (cluster) => {
    const { simulated, time } = cluster;
    const member = cluster.member('us-1');
    const outcome = outcomeOf(cluster, WRITE);
    if (how === 'slept') await simulated.suspendDuring(member, () => time.sleep(3_000), 0);
    else {
      simulated.pause(member);
      await time.sleep(3_000);
      simulated.resume(member);
    }
    expect([await outcome, await cluster.get('us-1', 'key')]).toEqual([permitExpired().code, []]);
    await cluster.settle();
    expect([await outcomeOf(cluster, WRITE), await cluster.get('us-1', 'key')]).toEqual([ANSWERED, ['late']]);
  }),
);

it('rejects calls while it stops', () =>
  onCluster(TWO_NODES, async (cluster) => {
    const lastWrite = holdBack(cluster, 'us-1', 'update', () => true);
    const stopping = cluster.node('us-1').stop();
    expect(await outcomeOf(cluster, READ)).toBe('SHUTTING_DOWN');
    lastWrite.release();
    await stopping;
  }));

it('says so if a newer release sends a call that it does not know', () =>
  onCluster(TWO_NODES, async (cluster) => {
    const codes: unknown[] = [];
    cluster.simulated.network.inspect = (_from, _to, message) => {
      if (message.kind === 'response' && message.id === 0) codes.push(message.failure?.code);
    };
    cluster
      .member('us-1')
      .process?.transport.handler?.onMessage('ap-1' as NodeName, [MESSAGES.request.number, 0, 'test', 1_000, [999]]);
    await cluster.time.sleep(100);
    expect(codes).toEqual(['NOT_BUILT']);
  }));
