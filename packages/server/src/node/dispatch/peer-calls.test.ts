import type { NodeName } from '@meridian/core/base/ids';
import { LAYOUT_DEFINITION_NAME } from '@meridian/core/cluster/definitions/layout-definition';
import { definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import { encodeQuestions } from '@meridian/core/consensus/codec/register-question-codec';
import * as asked from '@meridian/core/protocol/calls';
import { EXTRA, type Extras, withExtras } from '@meridian/core/protocol/extra-fields';
import { KIND } from '@meridian/core/protocol/message-fields';
import {
  type Message,
  REPLICATION_BATCH,
  REQUEST,
  REQUEST_FIELD,
  RESPONSE,
  RESPONSE_FIELD,
  type Request,
} from '@meridian/core/protocol/messages';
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
const WRITE = [asked.WRITE, KEY, Buffer.from('late'), 'text/plain', null, null, [], 'eventual', 0];
const TWO_NODES = { us: 1, ap: 1 };

type Calls = Readonly<Record<string, readonly unknown[]>>;

let lastId = 0;

/** Sends us-1 a call in the name of ap-1. Resolves with the code of its failure, if it has one. */
function outcomeOf(cluster: TestCluster, call: readonly unknown[], extras: Extras = []): Promise<string> {
  const { network } = cluster.simulated;
  const id = ++lastId;
  const request = withExtras([REQUEST, id, 'test', 1_000, call as asked.Call] satisfies Request, extras);
  return new Promise((resolve) => {
    const { passes } = cluster;
    cluster.passes = (from, to, message) => {
      if (message[KIND] !== RESPONSE || message[RESPONSE_FIELD.id] !== id)
        return message === request || passes(from, to, message);
      const [code] = message[RESPONSE_FIELD.failure] ?? [ANSWERED];
      resolve(code);
      return false;
    };
    expect(network.send('ap-1' as NodeName, 'us-1' as NodeName, request)).toBe(true);
  });
}

async function expectAll(cluster: TestCluster, calls: Calls, expected: string, extras?: Extras): Promise<void> {
  const outcomes = Object.entries(calls).map(async ([name, call]) => [name, await outcomeOf(cluster, call, extras)]);
  expect(await Promise.all(outcomes)).toEqual(Object.keys(calls).map((name) => [name, expected]));
}

const isOfConsensus = (message: Message): boolean =>
  message[KIND] === REQUEST && message[REQUEST_FIELD.call][KIND] === asked.REGISTER;

const rowOf = (cluster: TestCluster, key = KEY) => [key, cluster.disk('us-1').durableRecord(key)];

it('lets a retired store read only the layout, until it knows that it must be bootstrapped', () =>
  onCluster(THREE_REGIONS, async (cluster) => {
    await cluster.put('us-1', 'key', 'value');
    const reads = {
      'a key': [asked.READ, KEY, null],
      'many keys': [asked.READ_MANY, [LAYOUT, KEY]],
      registers: [asked.REGISTER, [KEY], QUERY],
      'the keys of a step': [asked.READ_STEP, [KEY], null],
      'a range': [asked.SCAN, KEY, `${KEY}z`, 10, 1_000, null, false],
      'a range in reverse': [asked.SCAN_BACK, KEY, `${KEY}z`, 10, 1_000, null, false],
      'changes for watchers': [asked.WATCH, 'default.1', cluster.storeId('us-1'), [['', true]], null, 0],
    };
    await expectAll(cluster, reads, ANSWERED);
    isolate(cluster, 'ap-1');
    await cluster.settle();
    await cluster.node('us-1').service.layout.retire('ap-1', optionsOf({ level: 'strong' }));

    cluster.passes = (_from, to) => to !== 'ap-1';
    cluster.heal();
    await cluster.time.sleep(1_000);
    await expectAll(cluster, reads, REJECTED);
    await expectAll(cluster, { layout: [asked.REGISTER, [LAYOUT], QUERY] }, ANSWERED);

    // Without consensus, the others cannot take the store back.
    cluster.passes = (_from, _to, message) => message[KIND] !== REPLICATION_BATCH && !isOfConsensus(message);
    await until(cluster, 'ap-1 knows that it was retired', () => !cluster.node('ap-1').isBootstrapped);
    await cluster.time.sleep(1_000);
    await expectAll(cluster, reads, ANSWERED);
  }));

it.each(['another cluster file', 'another phase of a change'])(
  'shares the layout, but no data, with a node that follows %s',
  (difference) =>
    onCluster(TWO_NODES, async (cluster) => {
      await cluster.put('us-1', 'key', 'value');
      const data = {
        read: [asked.READ, KEY, null],
        rows: [asked.MERGE, [rowOf(cluster, LAYOUT), rowOf(cluster)]],
        'no rows': [asked.MERGE, []],
      };
      await expectAll(cluster, data, ANSWERED);
      const extras: Extras = difference === 'another cluster file' ? [] : [[EXTRA.epoch, 2]];
      if (extras.length === 0) {
        placeKeysDifferently(cluster, 'ap-1');
        await cluster.settle();
      }
      await expectAll(cluster, data, REJECTED, extras);
      const others = {
        'the layout': [asked.MERGE, [rowOf(cluster, LAYOUT)]],
        fetch: [asked.FETCH, [LAYOUT]],
        status: [asked.STATUS],
        backup: [asked.BACKUP, null, null],
        subscribers: [asked.SUBSCRIBERS, 'default.1', 'channel', null, ''],
      };
      await expectAll(cluster, others, ANSWERED, extras);
    }),
);

it('rejects rows of which it is no replica', () =>
  onCluster(TWO_NODES, async (cluster) => {
    await cluster.node('us-1').service.namespaces.put('far', { placement: { ap: 1 } }, optionsOf());
    await cluster.put('ap-1', 'key', 'value', { in: 'far' });
    const key = storedKey('key', 'far');
    expect(await outcomeOf(cluster, [asked.MERGE, [[key, cluster.disk('ap-1').durableRecord(key)]]])).toBe(REJECTED);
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
    expect(await outcomeOf(cluster, [asked.READ, KEY, null])).toBe('SHUTTING_DOWN');
    lastWrite.release();
    await stopping;
  }));

it('says so if a newer release sends a call that it does not know', () =>
  onCluster(TWO_NODES, async (cluster) => expect(await outcomeOf(cluster, [999])).toBe('NOT_BUILT')));
