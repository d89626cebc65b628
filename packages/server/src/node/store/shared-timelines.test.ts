import type { NodeName } from '@meridian/core/base/ids';
import { expect, it, vi } from 'vitest';
import { manualClock, stub } from './context.testing.ts';
import type { NodeContext } from './context.ts';
import { abandonUnusedTimeline, followReportedTimeline, timelineFields } from './shared-timelines.ts';

function node({ system = 'a', number = 2, isUnused = true, connectedAtMs = 0, learnedAtMs = 50, isLive = true }) {
  const timeline = { system, number, seenAtMs: 0 };
  const [abandon, followTimeline] = [vi.fn(), vi.fn()];
  const unusedTimeline = isUnused ? { timeline, connectedAtMs, learnedAtMs, abandon } : undefined;
  const peer = {};
  const context = stub<NodeContext>({
    clock: manualClock(100),
    peers: { get: () => peer, nodesSharingOwnStore: () => [peer], isLive: () => isLive },
    store: { shared: { timeline, unusedTimeline, followTimeline } },
  });
  return { context, abandon, followTimeline };
}

const RESTARTED = { connectedAtMs: 60, learnedAtMs: 70 };

it.each([
  ['both nodes confirm', {}, {}, { returns: 1, follows: 0 }],
  ['the other withdraws its confirmation', {}, { isUnused: false }, { returns: 0, follows: 1 }],
  ['the other means another timeline', {}, { number: 3 }, { returns: 0, follows: 1 }],
  ['the other means another database', {}, { system: 'b' }, { returns: 0, follows: 1 }],
  ['the other is gone', { isLive: false }, {}, { returns: 0, follows: 0 }],
  ['the other has restarted', {}, RESTARTED, { returns: 0, follows: 0 }],
  ['this one has restarted', RESTARTED, {}, { returns: 0, follows: 0 }],
])('a node has not used a promoted server, and %s', (_what, own, other, outcome) => {
  const { context, abandon, followTimeline } = node(own);
  for (const sender of [node({}), node(other)])
    followReportedTimeline(context, 'us-2' as NodeName, timelineFields(sender.context));
  abandonUnusedTimeline(context);
  expect({ returns: abandon.mock.calls.length, follows: followTimeline.mock.calls.length }).toEqual(outcome);
});

it('a node that has used its timeline follows a newer one, and never returns', () => {
  const { context, followTimeline } = node({ isUnused: false });
  followReportedTimeline(context, 'us-2' as NodeName, {});
  followReportedTimeline(context, 'us-2' as NodeName, timelineFields(node({ number: 3 }).context));
  expect(followTimeline.mock.calls).toEqual([[{ system: 'a', number: 3, seenAtMs: 0 }]]);
  expect(() => abandonUnusedTimeline(stub({ peers: { nodesSharingOwnStore: () => [] }, store: {} }))).not.toThrow();
});
