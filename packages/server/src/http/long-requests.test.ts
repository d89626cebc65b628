import { Socket } from 'node:net';
import { expect, it, vi } from 'vitest';
import { ConnectionLimits } from '../admission/connection-limits.ts';
import { LongRequests } from './long-requests.ts';

it('counts a connection against the limit only while it has no long request', () => {
  const requests = new LongRequests(new ConnectionLimits(2, 2));
  const connect = (): Socket => {
    const socket = new Socket();
    requests.admit({ address: 'a', idleMs: 0, onClose: () => {}, destroy: () => socket.destroy() }, socket);
    return socket;
  };
  const [watching, gone] = [connect(), connect()];
  requests.begin(watching, vi.fn())();
  const [finish, finishGone] = [requests.begin(watching, vi.fn()), requests.begin(gone, vi.fn())];
  gone.destroy();
  finishGone();
  const writer = connect();
  finish();
  expect([writer.destroyed, watching.destroyed, connect().destroyed]).toEqual([false, false, true]);
});

it.each(['its connection closes', 'the node stops'])('ends a request when %s, unless it is over', (cause) => {
  const [requests, socket, ended] = [new LongRequests(new ConnectionLimits(1, 1)), new Socket(), [] as string[]];
  requests.begin(socket, () => ended.push('over'))();
  requests.begin(socket, () => ended.push('running'));
  if (cause === 'the node stops') requests.endAll();
  else socket.emit('close');
  expect(ended).toEqual(['running']);
});
