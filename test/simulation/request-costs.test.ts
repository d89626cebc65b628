// What one request costs a healthy cluster: the rows that all stores write or remove, and the messages between nodes. The counts include
// the work that follows the response. They are exact, so a change that lowers one updates it here, and one that raises it says why.

import { plainKeyOf, type StoreId } from '@meridian/core/base/ids';
import { decodeRecord } from '@meridian/core/record/codec/record-codec';
import { STREAM_LIMITS } from '@meridian/server/node/runtime/limits';
import type { KeyOperation } from '@meridian/server/node/service/key-values';
import type { NamespaceChange } from '@meridian/server/node/service/namespaces';
import type { RequestOptions } from '@meridian/server/node/service/request';
import { describe, expect, it } from 'vitest';
import {
  onCluster,
  optionsOf,
  type Regions,
  type TestCluster,
  THREE_REGIONS,
} from '../../packages/server/src/node/cluster.testing.ts';
import {
  add,
  numbersIn,
  put,
  transact,
} from '../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { isOnlyProgress } from './cluster/progress-messages.ts';

type Request = (cluster: TestCluster, node: string) => Promise<unknown>;
type Case = readonly [name: string, rows: number, messages: number, request: Request];
type Options = Partial<RequestOptions>;

/** Long enough for all work that is put off, except for the removal of an idempotency key. */
const AFTERMATH_MS = 40_000;
const IDEMPOTENT = { conditions: { idempotencyKey: 'once' } };
const QUORUM = { level: 'quorum' } as const;
const STRONG = { level: 'strong' } as const;
const ONE = { body: new TextEncoder().encode('1'), contentType: 'application/json' };

const keyValuesAt = (cluster: TestCluster, node: string) => cluster.node(node).service.keyValues;

function read(options: Options = {}): Request {
  return (cluster, node) => cluster.get(node, 'a', { in: 'bank', ...options });
}

function write(key: string, options: Options = {}): Request {
  return (...at) => keyValuesAt(...at).put('bank', key, ONE, undefined, optionsOf(options));
}

function increment(options: Options = {}): Request {
  return (...at) => keyValuesAt(...at).edit('bank', 'a', { kind: 'increment', by: 1 }, optionsOf(options));
}

function list(options: Options = {}): Request {
  return (cluster, node) =>
    cluster.node(node).service.listing.list('bank', { prefix: '', limit: 10 }, optionsOf(options));
}

function transfer(options: Options = {}): Request {
  return (...at) => transact(...at, [add('a', -1, 0), add('b', 1)], options);
}

const remove: Request = (...at) => keyValuesAt(...at).delete('bank', 'a', undefined, optionsOf());

const merge: Request = (...at) =>
  keyValuesAt(...at).edit(
    'bank',
    'object',
    { kind: 'merge', patch: Buffer.from('{"field":1}'), create: true },
    optionsOf(),
  );

const writeBatch: Request = (...at) => {
  const mutations = ['a', 'b', 'c'].map((key) => ({ key, action: { kind: 'put', value: ONE } as const }));
  return keyValuesAt(...at).writeEach('bank', mutations, optionsOf());
};

/** What `transaction` of the TypeScript client sends. */
const readAndCommit: Request = async (cluster, node) => {
  const operations = ['a', 'b'].map((key): KeyOperation => ({ key, action: 'get' }));
  const { transactions } = cluster.node(node).service;
  const { results } = await transactions.run('bank', { operations, forUpdate: true }, optionsOf(IDEMPOTENT));
  const checks = operations.map(
    ({ key }, at): KeyOperation => ({ key, action: 'check', conditions: { ifMatch: `"${results[at]!.head.etag}"` } }),
  );
  await transact(cluster, node, [...checks, put('a', 0), put('b', 2)], IDEMPOTENT);
};

/** Sends the request to a node that holds the key `a`, or to one that does not. */
function atNode(role: 'decider' | 'neighbour' | 'other', request: Request): Request {
  return (cluster) => {
    const roleOf = (node: string) => {
      const record = [...cluster.disk(node).durableRows()].find(([key]) => plainKeyOf(key) === 'a')?.[1];
      if (!record) return 'other';
      return decodeRecord(record).vector.has(cluster.storeId(node) as StoreId) ? 'decider' : 'neighbour';
    };
    return request(cluster, cluster.simulated.members.find(({ name }) => roleOf(name) === role)!.name);
  };
}

describe('an eventual namespace in three regions', () => {
  itCosts(THREE_REGIONS, {}, [
    ['a read', 0, 0, read()],
    ['a write', 3, 2, write('a')],
    ['an increment', 3, 2, increment()],
    ['a merge', 3, 2, merge],
    ['a delete', 6, 2, remove],
    ['a batch of three writes', 9, 2, writeBatch],
    ['a listing', 0, 0, list()],
    ['a quorum read', 0, 2, read(QUORUM)],
    ['a quorum write', 3, 2, write('a', QUORUM)],
  ]);
});

describe('a strong namespace in three regions', () => {
  itCosts(THREE_REGIONS, { mode: 'strong' }, [
    ['a strong read', 0, 4, read(STRONG)],
    ['a write by the last writer', 6, 6, write('a')],
    ['a write from another region', 7, 6, (cluster) => write('a')(cluster, 'eu-1')],
    ['a write of a new key', 7, 6, write('c')],
    ['an increment with an idempotency key', 6, 6, increment(IDEMPOTENT)],
    ['a strong delete', 9, 18, remove],
    ['a strong listing', 0, 4, list(STRONG)],
    ['a snapshot of two keys', 0, 4, (...at) => numbersIn(...at, ['a', 'b'])],
    ['a transfer', 18, 16, transfer()],
    // The record is resolved in a round of its own. Transactions under load share its messages, which they cannot do with rows.
    ['a transfer with an idempotency key', 28, 26, transfer(IDEMPOTENT)],
    ['a read for update and its commit', 28, 30, readAndCommit],
  ]);
});

describe('four stores in one region', () => {
  itCosts({ us: 4 }, { placement: { us: 1 } }, [
    ['a routed write of one copy', 1, 0, atNode('decider', write('a'))],
    ['a forwarded write of one copy', 1, 2, atNode('other', write('a'))],
    ['a forwarded read', 0, 2, atNode('other', read())],
  ]);
  itCosts({ us: 4 }, { placement: { us: 3 } }, [
    ['a routed write of three copies', 3, 2, atNode('decider', write('a'))],
    ['a forwarded write of three copies', 3, 4, atNode('other', write('a'))],
    ['a write at another of three copies', 3, 4, atNode('neighbour', write('a'))],
    ['a routed read of three copies', 0, 0, atNode('decider', read())],
    ['a read at another of three copies', 0, 2, atNode('neighbour', read())],
    ['a forwarded read of three copies', 0, 4, atNode('other', read())],
  ]);
});

/** Each request goes to us-1 of a new cluster, through which the keys `a` and `b` have been written. */
function itCosts(regions: Regions, settings: NamespaceChange, cases: readonly Case[]): void {
  it.each(cases)('%s takes %i rows and %i messages', (_name, rows, messages, request) => {
    let cost = { rows: 0, messages: 0 };
    const prepare = ({ simulated }: TestCluster): void => {
      simulated.streamLimits = STREAM_LIMITS;
      simulated.watchers.push({
        follows: () => false,
        onUpdate: () => ({ onView: () => undefined, onWrite: () => cost.rows++, onCommitted: () => undefined }),
      });
      simulated.network.inspect = (_from, _to, message) => {
        if (!isOnlyProgress(message)) cost.messages++;
      };
    };
    const play = async (cluster: TestCluster): Promise<void> => {
      await cluster.node('us-1').service.namespaces.put('bank', settings, optionsOf());
      for (const key of ['a', 'b']) await write(key)(cluster, 'us-1');
      await cluster.settle();
      cost = { rows: 0, messages: 0 };
      await request(cluster, 'us-1');
      await cluster.time.sleep(AFTERMATH_MS);
      expect(cost).toEqual({ rows, messages });
    };
    return onCluster(regions, play, prepare);
  });
}
