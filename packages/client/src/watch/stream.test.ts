import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { MeridianClient } from '../client.ts';

const READY = 'event: ready\ndata: {"stalenessMs":100,"elapsedMs":0}\nid: c1\n\n';
const CUT_OFF = 'event: progress\ndata: {"stalenessMs":9000,"elapsedMs":0,"reach":0.333}\nid: c2\n\n';
const put = (version: number) =>
  `event: put\ndata: {"key":"k","value":${version},"context":"AA${'A'.repeat(22)}","version":${version}}\n\n`;

/** A stream that stays open, unless it ends with an error. */
function stream(text: string, more?: (send: (text: string) => void) => void): Response {
  const start = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
    const send = (piece: string): void => controller.enqueue(new TextEncoder().encode(piece));
    send(text);
    more?.(send);
  };
  return new Response(new ReadableStream({ start }), { headers: { 'content-type': 'text/event-stream' } });
}

const rejection = (status: number, code: string) => Response.json({ status, code, detail: code }, { status });
const errorEvent = (status: number, code: string) => `event: error\ndata: ${JSON.stringify({ status, code })}\n\n`;

/** The client of a node that gives these responses, and the last one from then on. */
function clientOf(...responses: ((url: URL, headers: Headers) => Response)[]): MeridianClient {
  const fetch: typeof globalThis.fetch = async (url, init) =>
    (responses.length > 1 ? responses.shift() : responses[0])?.(
      new URL(url as string),
      new Headers(init?.headers),
    ) as Response;
  return new MeridianClient({ endpoint: 'http://127.0.0.1:1', fetch });
}

beforeEach(() => void vi.useFakeTimers());
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

it('says once that its node is cut off, stays until another reaches more, and goes on there from its cursor', async () => {
  const [asked, errors] = [[] as string[], [] as Error[]];
  let send = (_text: string): void => undefined;
  const client = clientOf(
    () => stream(READY + CUT_OFF, (given) => (send = given)),
    () => rejection(503, 'REPLICA_UNAVAILABLE'),
    (url, headers) => {
      asked.push(`${url.searchParams.get('cursor')} ${headers.get('meridian-reach-above')}`);
      return stream(put(2) + READY);
    },
  );
  const mirror = await client.mirror('', { onError: (error) => errors.push(error) });
  await vi.advanceTimersByTimeAsync(3_000);
  expect([mirror.has('k'), mirror.stalenessMs]).toEqual([false, 12_000]);
  send(CUT_OFF);
  await vi.advanceTimersByTimeAsync(100);
  expect([mirror.get('k'), asked]).toEqual([2, ['c2 0.333']]);
  expect(errors).toMatchObject([{ code: 'REPLICA_UNAVAILABLE', figures: { reach: 0.333 } }]);
  mirror.close();
});

it('counts the time for which an event has waited to be read', async () => {
  const progress = 'event: progress\ndata: {"stalenessMs":100,"elapsedMs":1000}\n\n';
  const watch = clientOf(() => stream(READY + progress)).watch('', { progressMs: 1_000 });
  await watch.next();
  await vi.advanceTimersByTimeAsync(61_001);
  expect((await watch.next()).value).toEqual({ type: 'progress', stalenessMs: 60_100, cursor: 'c1' });
  await watch.return?.();
});

it('counts a sleep of its machine for an event that was sent before, and connects anew', async () => {
  const progress = 'event: progress\ndata: {"stalenessMs":100,"elapsedMs":0}\n\n';
  const watch = clientOf(() => stream(READY + progress)).watch('', { progressMs: 1_000 });
  await watch.next();
  vi.setSystemTime(Date.now() + 60_000);
  expect((await watch.next()).value).toMatchObject({ type: 'progress', stalenessMs: 60_100 });
  const next = watch.next();
  await vi.advanceTimersByTimeAsync(1_000);
  expect((await next).value).toMatchObject({ stalenessMs: 100 });
  await watch.return?.();
});

it('logs failures that could pass, once they have lasted', async () => {
  const warn = vi.spyOn(console, 'warn').mockReturnValue();
  const client = clientOf(
    () => stream(READY + errorEvent(503, 'SHUTTING_DOWN')),
    () => rejection(503, 'UPGRADE_NOT_READY'),
  );
  const mirror = await client.mirror('');
  await vi.advanceTimersByTimeAsync(20_000);
  expect(warn).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(20_000);
  expect(warn.mock.calls).toEqual([[expect.stringContaining('UPGRADE_NOT_READY')]]);
  mirror.close();
});

it('rejects if a lasting rejection comes again before the watcher is ready', async () => {
  const client = clientOf(() => stream(errorEvent(403, 'FORBIDDEN')));
  const onError = () => undefined;
  const ends = Promise.allSettled([client.watch('', { onError }).next(), client.mirror('', { onError })]);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(await ends).toMatchObject(Array(2).fill({ reason: { code: 'FORBIDDEN' } }));
});

it('tells of what ends a mirror that was ready', async () => {
  const errors: Error[] = [];
  const client = clientOf(() => stream(`${READY}event: put\ndata: {\n\n`));
  await client.mirror('', { onError: (error) => errors.push(error) });
  await vi.advanceTimersByTimeAsync(100);
  expect(errors).toEqual([expect.any(SyntaxError)]);
});

it('does not take a mirror for fresh whose node cannot say how stale it is', async () => {
  const mirror = await clientOf(() => stream(READY.replace('100', 'null'))).mirror('');
  mirror.close();
  expect(mirror.stalenessMs).toBe(Number.POSITIVE_INFINITY);
});
