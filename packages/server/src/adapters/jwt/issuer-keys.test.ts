import { afterEach, beforeAll, describe, expect, it } from 'vitest';
import { KeptLog } from '../../../../../test/conformance/transport-networks.ts';
import { ProcessClock, VirtualTime } from '../../../../../test/simulation/ports/virtual-time.ts';
import { type IssuerKey, newKey } from './issuer.testing.ts';
import { IssuerKeys, KeysUnavailableError, STALE_KEYS_LIFETIME_MS } from './issuer-keys.ts';

const HOUR_MS = 3_600_000;
const REFRESH_MS = 300_000;
const NEVER = new Promise<never>(() => {});

let [first, second]: IssuerKey[] = [];
beforeAll(async () => {
  [first, second] = await Promise.all([newKey('first'), newKey('second')]);
});

const opened: IssuerKeys[] = [];
afterEach(() => {
  for (const keys of opened.splice(0)) keys.stop();
});

const textOf = (...keys: readonly (IssuerKey | undefined)[]) => JSON.stringify({ keys: keys.map((key) => key?.jwk) });

function open(load: () => Promise<string>) {
  const time = new VirtualTime();
  const log = new KeptLog();
  const server = { load, loads: 0, changes: 0 };
  const counted = () => {
    server.loads++;
    return server.load();
  };
  const clock = new ProcessClock(time, 0);
  const options = { issuer: 'https://a', load: counted, refreshMs: REFRESH_MS, clock, log };
  const keys = new IssuerKeys(options, () => server.changes++);
  opened.push(keys);
  const find = (kid: string) => keys.find({ alg: 'ES256', kid }, { payload: '', signature: '' });
  const passes = (ms: number) => {
    const untilMs = time.nowMs + ms;
    time.at(ms, () => {});
    return time.run(() => time.nowMs >= untilMs);
  };
  return { time, log, server, find, renew: () => keys.reloadForUnmatchedToken(), passes };
}

describe('the keys of an issuer', () => {
  it('are loaded before the first request, and again every few minutes', async () => {
    const { server, find, passes, log } = open(async () => textOf(first));
    await passes(0);
    expect(server.loads).toBe(1);
    expect((await find('first')).type).toBe('public');
    await passes(HOUR_MS + 1);
    expect(server).toMatchObject({ loads: 1 + HOUR_MS / REFRESH_MS, changes: 1 });
    expect(log.lines).toEqual([]);
  });

  it('are loaded at once for a token that none of them fits, also right after a regular load', async () => {
    const { server, find, renew, passes } = open(async () => textOf(first));
    await passes(REFRESH_MS + 1);
    server.load = async () => textOf(second);
    expect(await renew()).toBe(true);
    expect((await find('second')).type).toBe('public');
    expect(server).toMatchObject({ loads: 3, changes: 2 });
  });

  it('are loaded every 10 seconds at most for such tokens, because anybody can send them', async () => {
    const { server, renew, passes } = open(async () => textOf(first));
    await passes(20_000);
    for (let at = 0; at < 100; at++) expect(await renew()).toBe(at === 0);
    expect(server.loads).toBe(2);
    await passes(10_000);
    expect([await renew(), await renew(), server.loads]).toEqual([true, false, 3]);
  });

  it('stay in use for a day while they cannot be loaded, and the log says so once', async () => {
    const { server, find, renew, passes, log } = open(async () => textOf(first));
    await passes(0);
    server.load = async () => {
      throw new Error('ECONNREFUSED');
    };
    await passes(STALE_KEYS_LIFETIME_MS - HOUR_MS);
    expect((await find('first')).type).toBe('public');
    expect(log.lines).toEqual([
      'warn cannot refresh the signing keys of a JWT issuer; using the cached keys until they expire {"event":"jwt.keys_stale","issuer":"https://a","reason":"ECONNREFUSED","keptForHours":24}',
    ]);
    await passes(2 * HOUR_MS);
    await expect(find('first')).rejects.toThrow(KeysUnavailableError);
    expect(server.changes).toBe(2);
    expect(log.lines).toHaveLength(2);
    await expect(renew()).rejects.toThrow(KeysUnavailableError);
    server.load = async () => textOf(first);
    await passes(20_000);
    expect((await find('first')).type).toBe('public');
    expect(log.lines[2]).toMatch('can be loaded again');
  });

  it('make a request wait for two seconds at most', async () => {
    const { time, server, renew } = open(() => NEVER);
    let failure: unknown;
    void renew().catch((error: unknown) => {
      failure = error;
    });
    await time.run(() => failure !== undefined);
    expect(failure).toBeInstanceOf(KeysUnavailableError);
    expect(time.nowMs).toBe(2_000);
    expect(server.loads).toBe(1);
  });

  it.each([
    ['not JSON', '<html>', 'key set is not valid JSON'],
    ['no key set', '{"error":"x"}', 'JSON Web Key Set malformed'],
  ])('stay in use if the response is %s', async (_what, text, reason) => {
    const { server, find, passes, log } = open(async () => textOf(first));
    await passes(0);
    server.load = async () => text;
    await passes(REFRESH_MS);
    expect((await find('first')).type).toBe('public');
    expect(log.lines).toMatchObject([expect.stringContaining(reason)]);
  });
});
