import { expect, it } from 'vitest';
import { VirtualTime } from '../../../../../test/simulation/ports/virtual-time.ts';
import { HANGING_MS, type Lookup, Resolver } from './resolver.ts';

const GIVES_UP_MS = 20_000;

/** `names` has an address, `hangs` or the code of an error for each name. This process has two threads, as Node has. */
function resolving(names: Record<string, string>) {
  const time = new VirtualTime();
  const asked: string[] = [];
  const threads: Promise<unknown>[] = [];
  const system: Lookup = async ({ host }) => {
    const said = names[host] as string;
    await time.sleep(said === 'hangs' ? GIVES_UP_MS : 1);
    if (/^\d/.test(said)) return [{ address: said, family: 4 }];
    throw Object.assign(new Error(host), { code: said === 'hangs' ? 'EAI_AGAIN' : said });
  };
  const resolver = new Resolver({
    clock: { timer: (delayMs, fire) => time.at(delayMs, fire) },
    inThisProcess: (query) => {
      asked.push(`${query.host} here`);
      const response = Promise.allSettled([threads.at(-2)]).then(() => system(query));
      threads.push(response);
      return response;
    },
    inOtherProcess: (query) => {
      asked.push(`${query.host} there`);
      return system(query);
    },
  });
  const begin = (host: string) =>
    resolver.lookUp({ host }).then(
      ([first]) => first?.address,
      ({ code }) => code,
    );
  const until = async (work: Promise<unknown>) => {
    const [beganMs, ended] = [time.nowMs, [] as unknown[]];
    void work.then((result) => ended.push(result));
    await time.run(() => ended.length > 0);
    return [ended[0], time.nowMs - beganMs];
  };
  return { asked, begin, find: (host: string) => until(begin(host)), pass: (ms: number) => until(time.sleep(ms)) };
}

it('asks anew each time, and needs no other process while names resolve', async () => {
  const names = { db: '10.0.0.1' };
  const { asked, find } = resolving(names);
  expect(await find('db')).toEqual(['10.0.0.1', 1]);
  names.db = '10.0.0.2';
  expect(await find('db')).toEqual(['10.0.0.2', 1]);
  expect(asked).toEqual(['db here', 'db here']);
});

it('finds a name behind names that hang, and asks for each of those once', async () => {
  const { asked, begin, find } = resolving({ a: 'hangs', b: 'hangs', db: '10.0.0.1', peer: '10.0.0.2' });
  for (const host of ['a', 'b', 'a', 'b']) void begin(host);
  expect(await find('db')).toEqual(['10.0.0.1', HANGING_MS + 1]);
  expect(await find('peer')).toEqual(['10.0.0.2', 1]);
  expect(asked.filter((one) => one.startsWith('a '))).toEqual(['a here', 'a there']);
});

it('keeps a name that has hung out of this process until it resolves again', async () => {
  const names = { a: 'hangs' };
  const { asked, find } = resolving(names);
  expect(await find('a')).toEqual(['EAI_AGAIN', GIVES_UP_MS]);
  names.a = '10.0.0.1';
  await find('a');
  await find('a');
  expect(asked.slice(2)).toEqual(['a there', 'a here']);
});

it('keeps the last good address while the name server hangs or fails, but not once the name has gone', async () => {
  const names = { db: '10.0.0.1' };
  const { find, pass } = resolving(names);
  await find('db');
  names.db = 'hangs';
  expect(await find('db')).toEqual(['10.0.0.1', HANGING_MS]);
  expect(await find('db')).toEqual(['10.0.0.1', 0]);
  await pass(GIVES_UP_MS);
  names.db = 'EAI_AGAIN';
  expect(await find('db')).toEqual(['10.0.0.1', 1]);
  names.db = 'ENOTFOUND';
  expect(await find('db')).toEqual(['ENOTFOUND', 1]);
  names.db = 'EAI_AGAIN';
  expect(await find('db')).toEqual(['EAI_AGAIN', 1]);
});
