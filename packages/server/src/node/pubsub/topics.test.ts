import type { NamespaceId } from '@meridian/core/base/ids';
import { CHANNELS_COUNTED_MAX } from '@meridian/core/base/request-limits';
import { expect, it } from 'vitest';
import { CHANNEL_LIMITS } from '../runtime/limits.ts';
import type { Pattern } from '../service/channels.ts';
import { Topics } from './topics.ts';

const patternOf = (name: string, prefix = ''): Pattern => ({ kind: 'pattern', name, prefix, matches: () => true });
const newTopics = () => new Topics('shop.1' as NamespaceId, 'shop');

it('has limited room for patterns, however short, and gets it back when they end', () => {
  const topics = newTopics();
  const large = topics.getOrCreateGroup(patternOf('*'.repeat(CHANNEL_LIMITS.patternBytesMax - 32)));
  const last = topics.getOrCreateGroup(patternOf('a*'));
  expect(() => topics.getOrCreateGroup(patternOf('b*'))).toThrow(expect.objectContaining({ code: 'RATE_LIMITED' }));
  expect(topics.getOrCreateGroup(patternOf('a*'))).toBe(last);
  topics.getOrCreateGroup({ kind: 'channel', name: 'news' });
  topics.remove(large);
  topics.getOrCreateGroup(patternOf('b*'));
  expect(topics.all().map(({ topic }) => topic.name)).toEqual(['news', 'a*', 'b*']);
});

it('gives a pattern only channels under the prefix for which its permission was checked, and no shard channels', () => {
  const topics = newTopics();
  const group = topics.getOrCreateGroup(patternOf('a/*', 'a/'));
  expect(topics.findMatchingGroups({ kind: 'channel', name: 'a/1' })).toEqual([group]);
  expect(topics.findMatchingGroups({ kind: 'channel', name: 'b/1' })).toEqual([]);
  expect(topics.findMatchingGroups({ kind: 'shard', name: 'a/1' })).toEqual([]);
});

it('lists the channels under a prefix, unless they are too many', () => {
  const topics = newTopics();
  for (let at = 0; at < CHANNELS_COUNTED_MAX; at++) topics.getOrCreateGroup({ kind: 'channel', name: `a/${at}` });
  topics.getOrCreateGroup({ kind: 'channel', name: 'b/1' });
  const list = (start: string) => topics.count({ kind: 'channel', names: undefined, start });
  expect(list('a/').length).toBe(CHANNELS_COUNTED_MAX);
  expect(() => list('')).toThrow(expect.objectContaining({ code: 'VALUE_TOO_LARGE' }));
});
