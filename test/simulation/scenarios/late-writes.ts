// A client is told that the outcome of a forwarded write is unknown, and writes the key again. The second write must stand.

import { deepStrictEqual, ok } from 'node:assert';
import type { NodeName } from '@meridian/core/base/ids';
import type { CallKind } from '@meridian/core/protocol/calls';
import type { Message } from '@meridian/core/protocol/messages';
import { carries } from '@meridian/core/protocol/messages.testing';
import { codeOf, onCluster, optionsOf, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { UNKNOWN } from '../workloads/mixed/front.ts';
import { connectToRedis } from '../workloads/mixed/redis-front-end.ts';
import { LONG_TIMEOUT } from './stage.testing.ts';

/** The sender holds no key, and the receiver is its nearest replica. */
const [SENDER, RECEIVER] = ['sa-1' as NodeName, 'us-1' as NodeName];
const [KEY, OTHER] = ['{k}1', '{k}2'];
const SET = ['SET', KEY, 'older'];
const MSET = ['MSET', KEY, 'older', OTHER, 'older'];

interface Way {
  readonly call: CallKind;
  readonly mode: 'eventual' | 'strong';
  /** They are sent at once, each by a client of its own. */
  readonly commands: readonly string[][];
}

const WAYS: readonly Way[] = [
  { call: 'write', mode: 'eventual', commands: [SET] },
  { call: 'writeMany', mode: 'eventual', commands: [SET, ['SET', OTHER, 'older']] },
  { call: 'writeStep', mode: 'eventual', commands: [MSET] },
  { call: 'change', mode: 'strong', commands: [SET] },
  { call: 'transact', mode: 'strong', commands: [MSET] },
];

class Scene {
  readonly cluster: TestCluster;
  readonly way: Way;

  constructor(cluster: TestCluster, way: Way) {
    this.cluster = cluster;
    this.way = way;
  }

  redis(node: string, command: string[], timeoutMs: number = LONG_TIMEOUT.timeoutMs) {
    return connectToRedis(this.cluster.node(node), new SeededRandom(1), 'shop', optionsOf({ timeoutMs }))(command);
  }

  async writeOlder(expected: string, timeoutMs?: number): Promise<void> {
    const replies = await Promise.all(this.way.commands.map((command) => this.redis(SENDER, command, timeoutMs)));
    deepStrictEqual([this.way.call, ...new Set(replies)], [this.way.call, expected]);
  }

  async writeNewer(): Promise<void> {
    deepStrictEqual(await this.redis('eu-1', ['SET', KEY, 'newer']), '+OK');
  }

  /** Returns what lets the messages go on. */
  hold(matches: (from: string, to: string, message: Message) => boolean): () => void {
    const { network } = this.cluster.simulated;
    const { heldUntil } = network;
    const { promise, resolve } = Promise.withResolvers<void>();
    network.heldUntil = (from, to, message, lane) =>
      heldUntil(from, to, message, lane) ?? (matches(from, to, message) ? promise : undefined);
    return resolve;
  }

  holdWrite(): () => void {
    return this.hold((from, _to, message) => from === SENDER && carries(message, this.way.call));
  }

  async expect(value: string): Promise<void> {
    await this.cluster.settle();
    const values = await this.cluster.get(RECEIVER, KEY, { in: 'shop', level: 'strong' });
    deepStrictEqual([this.way.call, ...values], [this.way.call, value]);
  }
}

async function inEachWay(play: (scene: Scene, cluster: TestCluster) => Promise<void>, ways = WAYS): Promise<void> {
  for (const way of ways)
    await onCluster({ us: 1, eu: 1, ap: 1, sa: 1 }, async (cluster) => {
      const settings = { mode: way.mode, placement: { us: 1, eu: 1, ap: 1 } };
      await cluster.node(RECEIVER).service.namespaces.put('shop', settings, optionsOf());
      await cluster.time.sleep(2_000);
      await play(new Scene(cluster, way), cluster);
    });
}

export function aWriteArrivesAfterItsTimeout(): Promise<void> {
  return inEachWay(async (scene, cluster) => {
    const release = scene.holdWrite();
    await scene.writeOlder(UNKNOWN, 1_000);
    await scene.writeNewer();
    cluster.simulated.jumpClock(cluster.member(RECEIVER), -3_600_000);
    release();
    await scene.expect('newer');
  });
}

/** The write has time left, and the two nodes hear each other again before it arrives. */
export function aWriteArrivesAfterASilence(): Promise<void> {
  return inEachWay(async (scene, { time }) => {
    const release = scene.holdWrite();
    const endSilence = scene.hold((from, to) => from === RECEIVER && to === SENDER);
    await scene.writeOlder(UNKNOWN);
    await scene.writeNewer();
    endSilence();
    await time.sleep(2_000);
    release();
    await scene.expect('newer');
  });
}

export function aSlowWriteIsTakenWhileItsSenderWaits(): Promise<void> {
  return inEachWay(async (scene, { time }) => {
    time.at(6_000, scene.holdWrite());
    await scene.writeOlder('+OK');
    await scene.expect('older');
  });
}

/** The write arrives in time, and waits for the disk. Then its node is no longer heard, or is paused. */
export async function aWriteWaitsForASlowDisk(): Promise<void> {
  for (const isPaused of [false, true])
    await inEachWay(
      async (scene, cluster) => {
        const { simulated, time } = cluster;
        cluster.disk(RECEIVER).slowness = 5_000;
        let isSynced = false;
        const syncing = codeOf(cluster.put(RECEIVER, 'first', 'x', LONG_TIMEOUT)).then(() => (isSynced = true));
        await time.sleep(10);
        cluster.disk(RECEIVER).slowness = 1;
        if (isPaused) time.at(300, () => simulated.pause(cluster.member(RECEIVER)));
        else scene.hold((from, to) => from === RECEIVER && to === SENDER);
        await scene.writeOlder(UNKNOWN);
        await scene.writeNewer();
        ok(!isSynced, 'the disk was too quick for this scene');
        simulated.resume(cluster.member(RECEIVER));
        await syncing;
        await scene.expect('newer');
      },
      WAYS.filter(({ mode }) => mode === 'eventual'),
    );
}

/** The first attempt begins in time, and loses against the newer write. */
export function aStrongWriteIsNotTriedAgain(): Promise<void> {
  return inEachWay(
    async (scene) => {
      scene.hold((from, to) => from === RECEIVER && to === SENDER);
      const release = scene.hold((from, _to, message) => from === RECEIVER && carries(message, 'register'));
      await scene.writeOlder(UNKNOWN);
      await scene.writeNewer();
      release();
      await scene.expect('newer');
    },
    WAYS.filter(({ call }) => call === 'change'),
  );
}

/** Only the sender notices that the connection is gone, and the write still arrives. */
export function aConnectionBreaksBehindAWrite(): Promise<void> {
  return inEachWay(
    async (scene, { simulated, time }) => {
      const release = scene.holdWrite();
      time.at(150, () => {
        scene.hold((from, to) => from === RECEIVER && to === SENDER);
        simulated.network.breakOneEnd(SENDER, RECEIVER);
      });
      await scene.writeOlder(UNKNOWN);
      await scene.writeNewer();
      release();
      await scene.expect('newer');
    },
    WAYS.filter(({ call }) => call === 'write'),
  );
}

/** The write waits behind two of the receiver's own, and would share a proposal with the second. */
export function aLateWriteLeavesItsBatch(): Promise<void> {
  return inEachWay(
    async (scene, { time }) => {
      const writeHere = (value: string) =>
        scene.redis(
          RECEIVER,
          scene.way.commands.flat().map((word) => (word === 'older' ? value : word)),
        );
      const release = scene.hold(
        (from, to, message) => from === RECEIVER && (to === SENDER || carries(message, 'register')),
      );
      const first = writeHere('first');
      await time.sleep(20);
      const second = writeHere('second');
      await scene.writeOlder(UNKNOWN);
      release();
      deepStrictEqual(await Promise.all([first, second]), ['+OK', '+OK']);
      await scene.expect('second');
    },
    WAYS.filter(({ mode }) => mode === 'strong'),
  );
}
