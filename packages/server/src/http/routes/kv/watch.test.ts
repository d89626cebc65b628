import type { RegionName } from '@meridian/core/base/ids';
import { NO_ACCESS_DEFINITION } from '@meridian/core/cluster/definitions/access-definition';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { sha256 } from '../../../adapters/system/sha256.ts';
import type { ClosedAccess } from '../../../node/access/closed-access.ts';
import type { WatchEvent, WatchService } from '../../../node/service/watch.ts';
import { NO_TOKENS } from '../../../node/simulated-node.testing.ts';
import { type Opened, openHttp } from '../../http.testing.ts';

let opened: Opened;
let url: string;
const [open, close] = [vi.fn<WatchService['open']>(), vi.fn()];

beforeAll(async () => {
  opened = await openHttp({ access: NO_TOKENS });
  opened.service.watches.open = open;
  url = `http://127.0.0.1:${(await opened.http.listen('127.0.0.1', 0)).port}`;
});
afterAll(async () => {
  await opened.http.stop(0);
  opened.access.stop();
});

/** Opens a watch whose events come from the test. */
async function watching(query: string, headers: Record<string, string> = {}) {
  const tokens = [{ id: 'id', name: 'app', sha256: sha256('secret'), roles: ['reader'], expiresAtMs: null }];
  (opened.access as ClosedAccess).setApiTokensAndRoles({ ...NO_ACCESS_DEFINITION, tokens });
  close.mockClear();
  open.mockImplementation(async (_namespace, _asked, sink) => {
    sink.send([{ type: 'moved' }], undefined);
    return { close };
  });
  const response = await fetch(`${url}/watch${query}`, { headers: { authorization: 'Bearer secret', ...headers } });
  const [, asked, sink] = open.mock.lastCall as Parameters<WatchService['open']>;
  return { answer: response, asked, sink };
}

const OF_KEY = { key: 'é', context: 'whole', listOnlyContext: 'bare', version: 3 };
const put = (json: string): WatchEvent => ({
  ...OF_KEY,
  type: 'put',
  values: [
    {
      body: Buffer.from(json),
      contentType: 'application/json',
      timeMs: 0,
      region: 'us' as RegionName,
      expiresAtMs: null,
    },
  ],
});

it.each([
  ['?cursor=c', {}, { scope: { text: '', isPrefix: true }, cursor: 'c', withValues: true, progressMs: 5_000 }],
  [
    '?key=k&cursor=first&values=false&progress=1s',
    { 'last-event-id': 'later', 'meridian-reach-above': '0.5' },
    {
      scope: { text: 'k', isPrefix: false },
      cursor: 'later',
      withValues: false,
      progressMs: 1_000,
      reachableFractionAbove: 0.5,
    },
  ],
])('watches what %s asks for, until its client leaves', async (query, headers, expected) => {
  const { answer: response, asked } = await watching(query, headers);
  expect(asked).toEqual(expected);
  await response.body?.cancel();
  await expect.poll(() => close).toHaveBeenCalled();
});

it('sends each event on one line, the cursor only with the last, and no detail of an unexpected failure', async () => {
  const { answer: response, sink } = await watching('');
  sink.send([put('[1,\r\n2]'), put(`"${'x'.repeat(17_000)}"`), { ...OF_KEY, type: 'delete', isExpired: true }], 'c1');
  sink.fail(new Error('/var/lib'));
  sink.send([put('"late"')], 'c2');
  expect((await response.text()).split('\n\n')).toEqual([
    'event: moved\ndata: {}',
    expect.stringMatching(/^event: put\ndata: \{"key":"é","value":\[1, {2}2\],.*\}$/),
    expect.stringMatching(/^event: put\ndata: \{"key":"é","value":"x{17000}",.*\}$/),
    'event: delete\ndata: {"key":"é","context":"whole","expired":true,"version":3}\nid: c1',
    expect.stringMatching(/^event: error\ndata: [^/]*"INTERNAL"[^/]*$/),
    '',
  ]);
  expect(opened.logged.at(-1)).toMatchObject({ event: 'http.watch_failed' });
});

it('shows neither the value nor its context to a watcher without values, although another has got them', async () => {
  const event = put('"private"');
  const shownTo = async (query: string) => {
    const { answer: response, sink } = await watching(query);
    sink.send([event], undefined);
    sink.fail(new Error('enough'));
    return (await response.text()).match(/"(?:private|whole|bare)"/g);
  };
  expect([await shownTo(''), await shownTo('?values=false')]).toEqual([['"private"', '"whole"'], ['"bare"']]);
});

it('holds the watch back until a slow client has received what was sent', async () => {
  const { answer: response, sink } = await watching('');
  const large = put(`"${'x'.repeat(100_000)}"`);
  for (let sent = 0; sent < 500 && sink.hasRoom(); sent++) sink.send([large], undefined);
  expect(sink.hasRoom()).toBe(false);
  const received = response.arrayBuffer();
  await new Promise<void>((resolve) => sink.onRoom(resolve));
  expect(sink.hasRoom()).toBe(true);
  sink.fail(new Error('enough'));
  await received;
});

it('goes on after a page without events', async () => {
  const { answer: response, sink } = await watching('');
  sink.send([], undefined);
  sink.fail(new Error('enough'));
  expect(await response.text()).toContain('event: error');
});

it('lets the node find out that the token of a watcher was revoked', async () => {
  const { sink } = await watching('');
  expect(sink.reidentify).not.toThrow();
  (opened.access as ClosedAccess).setApiTokensAndRoles(NO_ACCESS_DEFINITION);
  expect(sink.reidentify).toThrow(expect.objectContaining({ code: 'UNAUTHENTICATED' }));
});

it('tells its client when the node stops', async () => {
  const { answer: response } = await watching('');
  await opened.http.drainClients(1, AbortSignal.abort());
  expect(await response.text()).toContain('"SHUTTING_DOWN"');
});
