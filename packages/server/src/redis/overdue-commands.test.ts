import { expect, it } from 'vitest';
import { OVERDUE } from '../admission/request-queue.ts';
import { Client } from './client.ts';
import { CommandOrder } from './execution/command-order.ts';
import { openResp } from './resp.testing.ts';

it('rejects only those commands of a pipeline that have waited too long and have not begun', async () => {
  const { frontEnd } = (await openResp()).server;
  const replies: unknown[] = [];
  const order = new CommandOrder(new Client(frontEnd, 1, { requestId: '' }), {
    deliverReply: ({ work }, reply) => replies.push([work.keys, reply]),
    onReplied: () => {},
  });
  const enqueue = (key: string) =>
    order.enqueue({ work: { keys: [key], run: () => new Promise(() => {}) }, beginsRun: false, waitedMs: 0 });
  enqueue('running');
  enqueue('late');
  order.startWaitingCommands();
  expect(order.advanceWaitTimes(OVERDUE.ms - 1)).toBe(false);
  enqueue('new');
  expect(order.advanceWaitTimes(1)).toBe(true);
  order.rejectOverdue();
  expect(replies).toMatchObject([[['late'], { kind: 'RATE_LIMITED' }]]);
  expect([frontEnd.rejectedForLoad, order.advanceWaitTimes(0)]).toEqual([1, false]);
});
