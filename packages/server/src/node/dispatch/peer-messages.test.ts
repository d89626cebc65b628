import { NO_SEQUENCE, type StoreId } from '@meridian/core/base/ids';
import type { Message } from '@meridian/core/protocol/messages';
import { carries } from '@meridian/core/protocol/messages.testing';
import { encodeMessage } from '@meridian/core/protocol/wire';
import { expect, it } from 'vitest';
import { layoutOf, onCluster, optionsOf, type TestCluster } from '../cluster.testing.ts';
import { placeKeysDifferently } from '../layout/other-layout.testing.ts';
import { changeTo, heldAt, startNew } from '../layout/rebalance/changing-cluster.testing.ts';

const TWO_REGIONS = { us: 1, eu: 1 };
/** No node gets to this number by itself. */
const STREAM = 999;

function deliver(cluster: TestCluster, from: string, message: Message): void {
  expect(
    cluster.simulated.network.send(cluster.member(from).name, cluster.member('us-1').name, encodeMessage(message)),
  ).toBe(true);
}

/** Lets `from` ask us-1 for all its records. Returns how us-1 reacts. */
async function askForStream(cluster: TestCluster, from: string, epoch = 0) {
  const message: Message = {
    kind: 'follow',
    origin: cluster.storeId('us-1') as StoreId,
    follower: cluster.storeId(from) as StoreId,
    cursor: NO_SEQUENCE,
    claim: NO_SEQUENCE,
    isBootstrap: true,
    stream: STREAM,
    epoch,
  };
  const sent: Message[] = [];
  cluster.simulated.network.inspect = (sender, to, one) => sender === 'us-1' && to === from && sent.push(one);
  deliver(cluster, from, message);
  await cluster.time.sleep(1_500);
  return {
    streams: sent.some((one) => one.kind === 'replicationBatch' && one.stream === STREAM),
    answersPings: sent.some((one) => one.kind === 'pong'),
    sendsRows: sent.some((one) => carries(one, 'merge')),
    fetchesRows: sent.some((one) => carries(one, 'fetch')),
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
    const held: Message<'replicationBatch'>[] = [];
    let stream = 0;
    cluster.passes = (from, _to, message) => {
      if (from === 'us-1' && message.kind === 'follow') stream = message.stream;
      return from === 'us-1' || message.kind !== 'replicationBatch' || !held.push(message);
    };
    await cluster.put('eu-1', 'key', 'value');
    await cluster.time.sleep(200);
    placeKeysDifferently(cluster, 'eu-1');
    await cluster.time.sleep(2_000);
    cluster.passes = () => true;
    expect(held).not.toEqual([]);
    // A sender that does not know yet that the files differ would send this on the present stream.
    deliver(cluster, 'eu-1', { ...held[0]!, stream });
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
