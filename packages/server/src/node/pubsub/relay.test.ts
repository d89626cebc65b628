import type { NamespaceId, NodeName } from '@meridian/core/base/ids';
import type { Message } from '@meridian/core/protocol/messages';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { expect, it } from 'vitest';
import { SeededRandom } from '../../../../../test/simulation/ports/seeded-random.ts';
import { CHANNEL_LIMITS } from '../runtime/limits.ts';
import { onStore, type StoreAlone } from '../store/store.testing.ts';
import { Relay } from './relay.ts';
import { RUN_BYTES } from './run.ts';

const PEER = 'eu-1' as NodeName;
const { waitingBytesMax, waitingMsMax, linkBytesMax } = CHANNEL_LIMITS;

function relayOn({ clock }: StoreAlone) {
  const link = { queued: 0, isUp: true };
  const sent: Message<'published'>[] = [];
  const links = {
    queuedBytes: () => link.queued,
    send: (_to: string, batch: Message<'published'>) => link.isUp && sent.push(batch),
  };
  const relay = new Relay(links as never, clock, new SeededRandom(1));
  const publish = (namespace: string, bytes = 1) =>
    relay.send(PEER, namespace as NamespaceId, { kind: 'channel', name: 'news' }, new Uint8Array(bytes), EMPTY_VECTOR);
  /** The namespaces of the messages in each batch. */
  const batches = () => sent.map(({ runs }) => runs.flatMap(({ namespace, bodies }) => bodies.map(() => namespace)));
  return { relay, link, sent, publish, batches };
}

it('sends small messages together, and lets namespaces take turns', () =>
  onStore(async (alone) => {
    const { publish, batches } = relayOn(alone);
    for (const [name, bytes] of [
      ['a', RUN_BYTES],
      ['a', RUN_BYTES],
      ['b', 1],
      ['b', 1],
    ] as const)
      publish(name, bytes);
    await alone.time.sleep(1);
    expect(batches()).toEqual([['a'], ['b', 'b', 'a']]);
  }));

it('drops only the messages of the namespace that has filled the queue', () =>
  onStore(async (alone) => {
    const { relay, publish, batches } = relayOn(alone);
    publish('a', waitingBytesMax);
    for (const name of ['a', 'b']) publish(name);
    await alone.time.sleep(1);
    expect([batches(), relay.droppedCount]).toEqual([[['a'], ['b']], 1]);
  }));

it.each([
  ['sends a message once its link has room', waitingMsMax - 10, true, 0],
  ['drops one that has waited too long', waitingMsMax + 10, true, 1],
  ['drops one whose link is down', 0, false, 1],
])('%s', (_title, busyMs, isUp, lost) =>
  onStore(async (alone) => {
    const { relay, link, sent, publish } = relayOn(alone);
    link.queued = linkBytesMax;
    publish('a');
    await alone.time.sleep(busyMs);
    Object.assign(link, { queued: 0, isUp });
    await alone.time.sleep(10);
    expect([sent.length, relay.droppedCount]).toEqual([1 - lost, lost]);
  }),
);

it('takes each batch once, also from a sender that has restarted', () =>
  onStore(async (alone) => {
    const { relay } = relayOn(alone);
    const arrivals = [
      ['first', 1],
      ['first', 2],
      ['first', 2],
      ['first', 1],
      ['second', 1],
    ] as const;
    expect(
      arrivals.map(([processId, number]) =>
        relay.recordIfNewBatch(PEER, { kind: 'published', processId, number, runs: [] }),
      ),
    ).toEqual([true, true, false, false, true]);
  }));
