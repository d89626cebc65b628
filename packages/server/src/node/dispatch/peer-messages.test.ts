import { FETCH, MERGE } from '@meridian/core/protocol/calls';
import { EXTRA, withExtras } from '@meridian/core/protocol/extra-fields';
import { KIND } from '@meridian/core/protocol/message-fields';
import * as wire from '@meridian/core/protocol/messages';
import { carries } from '@meridian/core/protocol/messages.testing';
import { expect, it } from 'vitest';
import { layoutOf, onCluster, optionsOf, type TestCluster } from '../cluster.testing.ts';
import { placeKeysDifferently } from '../layout/other-layout.testing.ts';
import { changeTo, heldAt, startNew } from '../layout/rebalance/changing-cluster.testing.ts';

const TWO_REGIONS = { us: 1, eu: 1 };
/** No node gets to this number by itself. */
const STREAM = 999;

function deliver(cluster: TestCluster, from: string, message: wire.Message): void {
  expect(cluster.simulated.network.send(cluster.member(from).name, cluster.member('us-1').name, message)).toBe(true);
}

/** Lets `from` ask us-1 for all its records. Returns how us-1 reacts. */
async function askForStream(cluster: TestCluster, from: string, epoch = 0) {
  const follow = [wire.FOLLOW, cluster.storeId('us-1'), cluster.storeId(from), 0, 0, true, STREAM];
  const message = withExtras(wire.checkMessage(follow), [[EXTRA.epoch, epoch]]);
  const sent: wire.Message[] = [];
  cluster.simulated.network.inspect = (sender, to, one) => sender === 'us-1' && to === from && sent.push(one);
  deliver(cluster, from, message);
  await cluster.time.sleep(1_500);
  return {
    streams: sent.some(
      (one) => one[KIND] === wire.REPLICATION_BATCH && one[wire.REPLICATION_BATCH_FIELD.stream] === STREAM,
    ),
    answersPings: sent.some((one) => one[KIND] === wire.PONG),
    sendsRows: sent.some((one) => carries(one, MERGE)),
    fetchesRows: sent.some((one) => carries(one, FETCH)),
  };
}

it('streams to a peer that asks for it', () =>
  onCluster(TWO_REGIONS, async (cluster) => {
    const reaction = await askForStream(cluster, 'eu-1');
    expect(reaction).toEqual({ streams: true, answersPings: true, sendsRows: false, fetchesRows: false });
  }));

it('ignores a node outside the layout', () =>
  onCluster(TWO_REGIONS, async (cluster) => {
    await startNew(cluster, layoutOf({ ...TWO_REGIONS, ap: 1 }).regions);
    await cluster.time.sleep(1_000);
    expect(await askForStream(cluster, 'ap-1')).toMatchObject({ streams: false, answersPings: false });
    expect(cluster.simulated.log.join('\n')).not.toContain('peer.message_failed');
  }));

it('takes only heartbeats from a disk whose loss was accepted', () =>
  onCluster({ us: 1, eu: 2 }, async (cluster) => {
    const lost = cluster.disk('eu-1');
    for (const node of ['eu-1', 'eu-2']) cluster.wipe(node);
    for (const node of ['eu-1', 'eu-2']) await cluster.start(node);
    await cluster.settle();
    await cluster.node('us-1').service.layout.acceptLoss(optionsOf());
    cluster.simulated.replaceDisk(cluster.member('eu-1'), lost);
    await cluster.start('eu-1');
    await cluster.time.sleep(2_000);
    expect(await askForStream(cluster, 'eu-1')).toMatchObject({ streams: false, answersPings: true });
  }));

it('exchanges no data with a node whose cluster file differs', () =>
  onCluster(TWO_REGIONS, async (cluster) => {
    const held: wire.ReplicationBatch[] = [];
    let stream = 0;
    cluster.passes = (from, _to, message) => {
      if (from === 'us-1' && message[KIND] === wire.FOLLOW) [, , , , , , stream] = message;
      return from === 'us-1' || message[KIND] !== wire.REPLICATION_BATCH || !held.push(message);
    };
    await cluster.put('eu-1', 'key', 'value');
    await cluster.time.sleep(200);
    placeKeysDifferently(cluster, 'eu-1');
    await cluster.time.sleep(2_000);
    cluster.passes = () => true;
    expect(held).not.toEqual([]);
    // A sender that does not know yet that the files differ would send this on the present stream.
    deliver(cluster, 'eu-1', wire.checkMessage(held[0]!.with(wire.REPLICATION_BATCH_FIELD.stream, stream)));
    expect(await askForStream(cluster, 'eu-1')).toMatchObject({ streams: false, answersPings: true });
    expect(heldAt(cluster, 'us-1')).toBe(0);
  }));

it('sends the layout, and no stream, to a node that is behind', () =>
  onCluster({ ...TWO_REGIONS, ap: 1 }, async (cluster) => {
    await changeTo(cluster, TWO_REGIONS);
    await cluster.settle();
    expect(await askForStream(cluster, 'eu-1', 1)).toMatchObject({ streams: false, sendsRows: true });
  }));

it('first learns the layout of a node that is ahead', () =>
  onCluster(TWO_REGIONS, async (cluster) => {
    expect(await askForStream(cluster, 'eu-1', 1)).toMatchObject({ streams: false, fetchesRows: true });
  }));
