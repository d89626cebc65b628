import { Socket } from 'node:net';
import { expect, it } from 'vitest';
import { closeUnlessResponding } from './closing.ts';
import { setCurrentResponse } from './node-internals.ts';

it('checks a connection repeatedly without adding up listeners', async () => {
  const socket = new Socket();
  setCurrentResponse(socket, { headersSent: true, req: { complete: true } });
  const before = socket.listenerCount('close');
  closeUnlessResponding(socket, 1);
  await new Promise((resolve) => setTimeout(resolve, 50));
  expect(socket.listenerCount('close')).toBe(before + 1);
  socket.destroy();
});
