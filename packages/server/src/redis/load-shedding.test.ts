// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { OVERDUE } from '../admission/request-queue.ts';
import { holdWrites, openResp } from './resp.testing.ts';

it('rejects commands that wait in pipelines only if many do, and the CPU is the reason', async () => {
  const loop = { idle: 0, active: 0, utilization: 1 };
  const looks = vi.spyOn(performance, 'eventLoopUtilization').mockReturnValue(loop);
  onTestFinished(() => looks.mockRestore());
  const { server, service, connect } = await openResp({ limits: { queueMsMax: 20 } });
  const { begun, release } = holdWrites(service);
  const replies: Promise<unknown>[][] = [];
  const addPipeline = async () => {
    const [client, key] = [connect(), `key-${replies.length}`];
    const first = client.send(['SET', key, 'first']);
    await expect.poll(() => begun).toContain(key);
    replies.push([first, client.send(['SET', key, 'second']), client.send(['DEL', key]), client.send('PING')]);
  };

  while (replies.length < OVERDUE.waitingMin) await addPipeline();
  await sleep(OVERDUE.ms + 500);
  loop.utilization = 0.1;
  await addPipeline();
  await sleep(OVERDUE.ms + 500);
  expect(server.frontEnd.rejectedForLoad).toBe(0);

  loop.utilization = 1;
  await expect.poll(() => server.frontEnd.rejectedForLoad).toBe(replies.length);
  for (const _ of replies) release();
  await expect.poll(() => begun.length).toBe(2 * replies.length);
  for (const _ of replies) release();
  for (const pipeline of replies)
    expect((await Promise.all(pipeline)).map(String)).toEqual([
      '+OK',
      '+OK',
      expect.stringMatching(/TRYAGAIN.*Nothing was done/),
      '+PONG',
    ]);
  expect(await connect().send(['GET', 'key-0'])).toBe('second');
});
