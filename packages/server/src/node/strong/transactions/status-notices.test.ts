import { type NamespaceId, type NodeName, type RecordKey, recordKey } from '@meridian/core/base/ids';
import { type Message, SENT_HOT_KEYS_MAX } from '@meridian/core/protocol/messages';
import { expect, it } from 'vitest';
import { PING_MS } from '../../runtime/limits.ts';
import { onStore, type StoreAlone } from '../../store/store.testing.ts';
import { StatusCache } from '../registers/intents/status-cache.ts';
import { StatusNotices } from './status-notices.ts';

const SHOP = 'shop.1' as NamespaceId;
const KEY = recordKey(SHOP, 'key');
const SENDER = 'eu-1' as NodeName;

/** Has eu-1 tell of a namespace that lies only in eu, and returns what eu-2 and us-1 know then. */
async function afterTelling({ clock, time }: StoreAlone, tell: (notices: StatusNotices) => void, ofPeer = {}) {
  const context = {
    clock,
    self: { node: SENDER },
    catalog: {
      replicas: () => [{}],
      holders: () => [{ store: 'eu' }],
      replicasInRegion: (_key: string, region: string) => (region === 'eu' ? [{}] : []),
    },
    peers: {
      all: () =>
        ['eu', 'us'].map((region, node) => ({
          region,
          node,
          storeName: region,
          isUp: true,
          reportedGrades: {},
          ...(region === 'eu' && ofPeer),
        })),
      get: () => ({ region: 'eu' }),
    },
    links: { send: (node: number, notice: Message<'decided'>): void => others[node]?.receive(notice) },
  };
  const start = () => {
    const [statusCache, hot] = [new StatusCache(), [] as RecordKey[]];
    const intentProposer = { replicasOf: () => ({ roundMs: 10, farthestMs: () => 20 }) };
    const notices = new StatusNotices(context as never, { statusCache, intentProposer } as never);
    const onHotNotice = (key: RecordKey) => hot.push(key);
    const receive = (notice: Message<'decided'>) =>
      notices.onDecided(SENDER, notice, { onHotNotice, onUsedNotice: onHotNotice });
    return { notices, statusCache, hot, receive };
  };
  const others = [start(), start()] as const;
  tell(start().notices);
  await time.sleep(PING_MS);
  return others;
}

it.each([
  ['hot', (notices: StatusNotices, key: RecordKey) => notices.announceHot(key, true)],
  ['used', (notices: StatusNotices, key: RecordKey) => notices.announceUsed(key, 0.5)],
])('names %s keys only to the regions that hold them, and no more than fit in a message', (_kind, tell) =>
  onStore(async (alone) => {
    const others = await afterTelling(alone, (notices) => {
      for (let at = 0; at <= SENT_HOT_KEYS_MAX; at++) tell(notices, recordKey(SHOP, `${at}`));
    });
    expect(others.map(({ hot }) => hot.length)).toEqual([SENT_HOT_KEYS_MAX, 0]);
  }),
);

it('tells the outcomes of its attempts, and its distance, only to the stores of their keys', () =>
  onStore(async (alone) => {
    const statuses = ['committed', 'resolved'] as const;
    const [peer, other] = await afterTelling(alone, (notices) => {
      for (const status of statuses) notices.announce([KEY], status, status, false);
    });
    expect(statuses.map(peer.statusCache.statusOf)).toEqual(statuses);
    expect(peer.notices.distanceMs(SHOP, SENDER)).toBe(30);
    expect(statuses.map(other.statusCache.statusOf)).toEqual([undefined, undefined]);
  }));

it.each([
  ['all nodes if a key is hot', true, {}, ['committed', 'committed']],
  ['only the replicas otherwise', false, {}, ['committed', undefined]],
  ['no node that is down', false, { isUp: false }, [undefined, undefined]],
])('tells an outcome to %s', (_whom, isHot, ofPeer, expected) =>
  onStore(async (alone) => {
    const others = await afterTelling(alone, (notices) => notices.announce([KEY], 'id', 'committed', isHot), ofPeer);
    expect(others.map(({ statusCache }) => statusCache.statusOf('id'))).toEqual(expected);
    if (!expected[1]) expect(others[1].notices.distanceMs(SHOP, SENDER)).toBeUndefined();
  }),
);
