import { expect, it, onTestFinished, vi } from 'vitest';
import { PlainResponse } from '../connection/plain/plain-response.ts';
import { openHttp } from '../http.testing.ts';

it('a failure while a response is written ends only its connection', async () => {
  const { http, logged } = await openHttp();
  const { port } = await http.listen('127.0.0.1', 0);
  const broken = vi.spyOn(PlainResponse.prototype, 'writeWhole').mockImplementationOnce(() => {
    throw new RangeError('Invalid string length');
  });
  onTestFinished(async () => {
    broken.mockRestore();
    await http.stop(0);
  });
  const status = () =>
    fetch(`http://127.0.0.1:${port}/health/live`).then(
      (response) => response.status,
      () => 'closed',
    );
  expect([await status(), await status()]).toEqual(['closed', 200]);
  expect(logged.map(({ event }) => event)).toEqual(['http.request_failed']);
});
