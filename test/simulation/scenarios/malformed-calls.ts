// A forwarded write arrives with one malformed field. It must fail as a whole, and alone.

import { deepStrictEqual, ok } from 'node:assert';
import { isDeepStrictEqual } from 'node:util';
import { MalformedBytes } from '@meridian/core/base/bytes';
import type { Call, CallKind } from '@meridian/core/protocol/calls';
import { decoded } from '@meridian/core/protocol/messages.testing';
import type { WireMessage } from '@meridian/core/protocol/wire';
import { AMOUNT_LENGTH_MAX } from '@meridian/core/record/values/amount';
import { codeOf, onCluster, optionsOf, type TestCluster } from '@meridian/server/node/cluster.testing';
import { withZones } from '../cluster/layouts.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { isFailure } from '../workloads/mixed/operation.ts';
import { connectToRedis } from '../workloads/mixed/redis-front-end.ts';
import { createNamespace } from './staging.testing.ts';

const NODES = ['us-1', 'us-2', 'us-3'];
const NAMESPACE = 'shop';
/** All keys have one hash tag, so all calls go to one store. */
const [KEY, PARTNER] = ['{tag}damaged', '{tag}partner'];
const AMOUNT = '7';
const INCREMENT = { kind: 'increment', by: AMOUNT, ttlMs: 3_600_000 } as const;
const VALUE = { body: Buffer.from('1'), contentType: 'application/json', expiresAtMs: Date.UTC(2027, 0, 1) };
const NO_ERROR = 'no error';
/** Only writes with about the same timeout share a call. So the other clients' writes never share one with the damaged write. */
const OTHER_TIMEOUT_MS = 10_000;

/** Changes `KEY` through this node, and returns the code of the error. */
type Write = (cluster: TestCluster, node: string) => Promise<string>;

/** Each item of these arrays and of the arrays within them, as its array and its index. */
function* fieldsIn(arrays: readonly unknown[]): Generator<readonly [unknown[], number]> {
  for (const array of arrays.filter((one) => Array.isArray(one)))
    for (const [at, item] of array.entries()) {
      yield [array, at];
      yield* fieldsIn([item]);
    }
}

function changesKey(call: Call): boolean {
  const isKey = (key: string | undefined): boolean => key?.endsWith(KEY) === true;
  if (call.kind === 'write') return isKey(call.write.key);
  if (call.kind === 'writeMany') return call.writes.some((member) => isKey(member?.write.key));
  if (call.kind === 'writeStep') return call.accesses.some(({ write }) => isKey(write.key));
  if (call.kind === 'change') return isKey(call.key);
  return call.kind === 'transact' && call.transaction.steps.some(({ key }) => isKey(key));
}

/** The fixed and the extra fields of a request's call. In a `writeMany`, only those of the write of `KEY`. */
function partsOf(request: WireMessage, call: Call): readonly unknown[] {
  const [_number, _id, _requestId, _timeoutMs, fixed, extras] = request;
  if (call.kind !== 'writeMany') return [fixed, extras];
  const [_callNumber, members] = fixed as [number, unknown[][]];
  return members[call.writes.findIndex((member) => member?.write.key.endsWith(KEY))] as unknown[];
}

/** No node reads some positions. Damage to one of them leaves the request as it was. */
function meansTheSame(one: WireMessage, other: WireMessage): boolean {
  try {
    return isDeepStrictEqual(decoded(one), decoded(other));
  } catch (error) {
    if (error instanceof MalformedBytes) return false;
    throw error;
  }
}

/** Damages one field in each call that changes `KEY`, so also when a write of a `writeMany` is sent again on its own. */
class Damage {
  #field: number | undefined;
  #hasField = false;
  #calls: CallKind[] = [];

  constructor({ simulated: { network } }: TestCluster) {
    const send = network.send.bind(network);
    network.send = (from, to, wire) => send(from, to, this.#damaged(wire));
  }

  /** Returns whether the first call had that many fields, and the calls whose meaning the damage has changed. */
  async during(field: number, write: () => Promise<string>) {
    [this.#field, this.#hasField, this.#calls] = [field, false, []];
    const code = await write();
    this.#field = undefined;
    return { code, hasField: this.#hasField, calls: this.#calls };
  }

  #damaged(wire: WireMessage): WireMessage {
    const message = decoded(wire);
    if (this.#field === undefined || message.kind !== 'request' || !changesKey(message.call)) return wire;
    const copy = structuredClone(wire);
    const [place] = fieldsIn(partsOf(copy, message.call)).drop(this.#field);
    if (!place) return wire;
    this.#hasField = true;
    const [array, at] = place;
    // Release 0.12.0 can send an amount that is too long. No field takes a negative number.
    array[at] = array[at] === AMOUNT ? AMOUNT.padEnd(AMOUNT_LENGTH_MAX + 1, '0') : -1;
    if (!meansTheSame(structuredClone(wire), copy)) this.#calls.push(message.call.kind);
    return copy;
  }
}

/** Damages each field of the call that each of `writes` causes, one after the other. */
function damageEachField(kind: CallKind, mode: 'eventual' | 'strong', writes: readonly Write[]): Promise<void> {
  const options = { in: NAMESPACE, level: mode } as const;
  const play = async (cluster: TestCluster): Promise<void> => {
    const { time, simulated } = cluster;
    await createNamespace(cluster, NAMESPACE, { mode, placement: { us: 1 }, partitionBy: 'tag' });
    const { head } = await cluster
      .node('us-1')
      .service.keyValues.put(NAMESPACE, KEY, VALUE, undefined, optionsOf(options));
    const holder = NODES.find((node) => cluster.storeId(node) === head.receipt.store) as string;
    const sender = NODES.find((node) => node !== holder) as string;
    const stateNow = () =>
      Promise.all(
        [KEY, PARTNER].map(async (key) => {
          const { values } = await cluster.node(holder).service.keyValues.get(NAMESPACE, key, optionsOf(options));
          return values.map(({ body, timeMs, expiresAtMs }) => [Buffer.from(body).toString(), timeMs, expiresAtMs]);
        }),
      );

    let isOver = false;
    const otherCodes = new Set<string>();
    const others = NODES.map(async (node) => {
      for (; !isOver; await time.sleep(10))
        otherCodes.add(
          await codeOf(cluster.put(node, `{tag}${node}`, 'x', { ...options, timeoutMs: OTHER_TIMEOUT_MS })),
        );
    });

    const damage = new Damage(cluster);
    for (const write of writes) {
      let rejected = 0;
      for (let field = 0; ; field++) {
        const before = await stateNow();
        const { code, hasField, calls } = await damage.during(field, () => write(cluster, sender));
        await time.sleep(20);
        const isUnchanged = isDeepStrictEqual(await stateNow(), before);
        const what = `${write.name} with damage to field ${field} of its ${kind}`;
        if (calls.length === 0) deepStrictEqual({ code, isUnchanged }, { code: NO_ERROR, isUnchanged: false }, what);
        else {
          if (calls[0] !== kind) throw new Error(`${write.name} was forwarded as ${calls[0]}`);
          ok(isUnchanged, `${what} has changed a key`);
          ok(code !== NO_ERROR, `${what} has succeeded`);
          rejected += 1;
        }
        if (!hasField) break;
      }
      if (rejected === 0) throw new Error(`${write.name} was not forwarded`);
    }
    isOver = true;
    await Promise.all(others);
    deepStrictEqual([...otherCodes], [NO_ERROR], 'a write of another client has failed');
    deepStrictEqual(
      simulated.log.filter((line) => line.includes('peer.disconnected')),
      [],
    );
  };
  return onCluster({ us: NODES.length }, play, ({ simulated }) => {
    simulated.layout = withZones(simulated.layout, 'us', ['a', 'b', 'c']);
    simulated.injectsMalformedMessages = true;
  });
}

const increment: Write = (cluster, node) =>
  codeOf(cluster.node(node).service.keyValues.edit(NAMESPACE, KEY, INCREMENT, optionsOf()));

const putAfterRead: Write = async (cluster, node) => {
  const { keyValues } = cluster.node(node).service;
  const { context, session } = (await keyValues.get(NAMESPACE, KEY, optionsOf())).head;
  return codeOf(keyValues.put(NAMESPACE, KEY, VALUE, context, optionsOf({ session })));
};

const incrementAmongPuts: Write = async (cluster, node) => {
  const value = String(cluster.time.nowMs);
  const put = (key: string) => codeOf(cluster.put(node, key, value, { in: NAMESPACE }));
  const [first, code, last] = await Promise.all([put('{tag}first'), increment(cluster, node), put('{tag}last')]);
  const stored = await Promise.all(['{tag}first', '{tag}last'].map((key) => cluster.get(node, key, { in: NAMESPACE })));
  deepStrictEqual([first, last, ...stored], [NO_ERROR, NO_ERROR, [value], [value]], 'a write of the same call is lost');
  return code;
};

const redisTransaction: Write = async (cluster, node) => {
  const send = connectToRedis(cluster.node(node), new SeededRandom(1), NAMESPACE, optionsOf());
  const reply = await send(['MULTI'], ['INCRBY', KEY, AMOUNT], ['SET', PARTNER, `${cluster.time.nowMs}`], ['EXEC']);
  return isFailure(reply) ? String(reply) : NO_ERROR;
};

const transaction: Write = (cluster, node) => {
  const operations = [
    { key: KEY, action: { kind: 'edit', edit: INCREMENT } },
    { key: PARTNER, action: { kind: 'put', value: VALUE } },
  ] as const;
  return codeOf(cluster.node(node).service.transactions.run(NAMESPACE, { operations }, optionsOf()));
};

export function writeIsMalformed(): Promise<void> {
  return damageEachField('write', 'eventual', [increment, putAfterRead]);
}

export function oneWriteOfManyIsMalformed(): Promise<void> {
  return damageEachField('writeMany', 'eventual', [incrementAmongPuts]);
}

export function stepIsMalformed(): Promise<void> {
  return damageEachField('writeStep', 'eventual', [redisTransaction]);
}

export function changeIsMalformed(): Promise<void> {
  return damageEachField('change', 'strong', [increment, putAfterRead]);
}

export function transactionIsMalformed(): Promise<void> {
  return damageEachField('transact', 'strong', [transaction]);
}
