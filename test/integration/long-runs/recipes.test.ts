// @module-tag release/clients

import { readFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { join } from 'node:path';
import { compileFunction } from 'node:vm';
import type { MeridianClient } from '@meridian/client';
import { MeridianRequestError } from '@meridian/client/api/errors';
import { startCluster } from '@meridian/server/testing/index';
import type { TestCluster } from '@meridian/server/testing/types';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { ROOT } from '../../support/installed-packages.ts';
import { examplesLinkedBy } from '../../support/linked-examples.ts';

/** The functions of the recipes, and of the client's guide. */
interface Recipes {
  addItem(cart: string, item: string, count: number): Promise<void>;
  setCount(cart: string, item: string, count: number): Promise<void>;
  logIn(user: string): Promise<string>;
  sessionOf(id: string): Promise<unknown>;
  setTheme(id: string, theme: string | null): Promise<void>;
  openSession(user: string): Promise<string>;
  accountOf(id: string): Promise<{ plan?: string } | undefined>;
  issueKey(owner: string): Promise<{ id: string; secret: string }>;
  ownerOf(secret: string): Promise<string | undefined>;
  revokeKey(id: string): Promise<void>;
  saveCustomer(id: string, customer: { name: string; city: string } | undefined): Promise<void>;
  customersIn(city: string): Promise<unknown[]>;
  bookSeat(show: string): Promise<unknown>;
  setPreference(key: string, name: string, choice: string | null): Promise<unknown>;
  changeEmail(key: string, email: string): Promise<unknown>;
  verifyEmail(key: string, email: string): Promise<unknown>;
  addToList(key: string, item: string): Promise<unknown>;
  resolveList(key: string): Promise<void>;
  inSession(request: Request, handle: (client: MeridianClient) => Promise<Response>): Promise<Response>;
  orQuorum<Result>(call: (options: object) => Promise<Result>): Promise<Result>;
  isAllowed(client: string, perMinute: number): Promise<boolean>;
  take(item: string, count: number, order: string): Promise<boolean>;
  transfer(from: string, to: string, amount: number, id: string): Promise<boolean>;
  setName(userId: string, name: string): Promise<boolean>;
  order(customer: string, items: string[]): Promise<void>;
  tenant(name: string): { namespace: string };
  signUp(name: string, region: string): Promise<boolean>;
  moveTenant(name: string, region: string): Promise<void>;
  lead(work: (fence: number, signal: AbortSignal) => Promise<void>): Promise<void>;
}

const PAGE = readFileSync(join(ROOT, 'docs/guide/recipes.md'), 'utf8');
const SOURCES = [...examplesLinkedBy(PAGE), 'docs/guide/client.md', 'docs/reference/client.md']
  .map((file) => readFileSync(join(ROOT, file), 'utf8'))
  .join('');
const DECLARATIONS = /^const [A-Z_]+ = .*?$|^(?:async )?function (\w+).*?^\}$/gms;
const SIX_DAYS_MS = 6 * 86_400_000;

/** All calls of the recipes happen in the same millisecond. */
class StoppedDate extends Date {
  static override now = (): number => 0;

  constructor() {
    super(0);
  }
}

/** The application of one region, with the functions as the programs and the client's pages have them. */
function applicationIn(region: string) {
  const found = [...SOURCES.matchAll(DECLARATIONS)];
  const source = stripTypeScriptTypes(found.map(([text]) => text).join('\n'));
  const clients = {
    nearby: cluster.client(region),
    exact: cluster.client(region, { namespace: 'exact' }),
    users: cluster.client(region, { namespace: 'users' }),
    apiKeys: cluster.client(region, { namespace: 'api-keys' }),
  };
  const given = { ...clients, meridian: clients.nearby, MeridianRequestError, Date: StoppedDate };
  const load = compileFunction(
    `${source}\nreturn { ${found.flatMap(([, name]) => name ?? []).join()} };`,
    Object.keys(given),
  );
  return { region, ...clients, ...(load(...Object.values(given)) as Recipes) };
}

type Application = ReturnType<typeof applicationIn>;
let cluster: TestCluster;
let us: Application;
let eu: Application;
let ap: Application;

beforeAll(async () => {
  const namespaces = {
    exact: { mode: 'strong' },
    users: { mode: 'strong', localReads: 'home' },
    'api-keys': { mode: 'strong', localReads: 'all' },
  } as const;
  cluster = await startCluster({ regions: ['us', 'eu', 'ap'], namespaces, rttMs: 20 });
  [us, eu, ap] = [applicationIn('us'), applicationIn('eu'), applicationIn('ap')];
});
afterAll(() => cluster.stop());

const everywhere = <Result>(act: (application: Application) => Promise<Result>) => Promise.all([us, eu, ap].map(act));
const successes = async (act: (application: Application) => Promise<boolean>) =>
  (await everywhere(act)).filter(Boolean).length;

async function expectEverywhere(key: string, value: unknown): Promise<void> {
  await expect
    .poll(() => everywhere(async ({ nearby }) => (await nearby.get(key))?.value), { message: key })
    .toEqual([value, value, value]);
}

/** What `ap` does in `race` is concurrent with what the others do. */
async function inSplit(race: () => Promise<unknown>): Promise<void> {
  await cluster.settle();
  await cluster.split('ap');
  try {
    await race();
  } finally {
    await cluster.heal();
  }
}

/** By the heading of the recipe. Those that need all regions come before the first partition. */
const RACES: Readonly<Record<string, () => Promise<void>>> = {
  'A stock that cannot fall below zero': async () => {
    await us.exact.put('stock:lamp', 5);
    expect(await successes((one) => one.take('lamp', 2, 'the same order'))).toBe(3);
    expect(await successes((one) => one.take('lamp', 2, one.region))).toBe(1);
    expect((await eu.exact.get('stock:lamp'))?.value).toBe(1);
  },
  'A transfer': async () => {
    await us.exact.put('balance:ada', 100);
    expect(await successes((one) => one.transfer('ada', 'bob', 10, 'the same transfer'))).toBe(3);
    expect(await successes((one) => one.transfer('ada', 'bob', 70, one.region))).toBe(1);
    await Promise.all([us.transfer('ada', 'bob', 5, 'there'), ap.transfer('bob', 'ada', 7, 'back')]);
    expect(await eu.exact.transaction((tx) => tx.getMany(['balance:ada', 'balance:bob']), { readOnly: true })).toEqual([
      22, 78,
    ]);
  },
  'Accounts and sessions that follow their user': async () => {
    const id = await ap.openSession('ada');
    for (const plan of ['gold', 'free']) {
      await ap.users.merge('account:ada', { plan: 'trial' });
      expect(await ap.accountOf(id)).toMatchObject({ plan: 'trial' });
      await us.users.merge('account:ada', { plan });
      expect(await everywhere((one) => one.accountOf(id))).toMatchObject([{ plan }, { plan }, { plan }]);
    }
    await eu.users.delete(`session:${id}`);
    expect(await everywhere((one) => one.accountOf(id))).toEqual([undefined, undefined, undefined]);
  },
  'Users who read their own writes': async () => {
    /** Returns the count that the user sees, and their next cookie. */
    const visit = async (application: Application, cookie: string) => {
      const response = await application.inSession(
        new Request('https://shop.example/', { headers: { cookie } }),
        async (client) => {
          const [visits] = await Promise.all([client.increment('visits'), client.put('a', 1), client.put('b', 1)]);
          return Response.redirect(`https://shop.example/${visits}`);
        },
      );
      const visits = Number(response.headers.get('location')?.split('/').at(-1));
      return { visits, cookie: `theme=dark; ${response.headers.get('set-cookie')?.split(';')[0]}` };
    };
    let [cookie, expected] = ['', 0];
    for (const invalid of ['', 'meridian=forged', 'meridian=caf\u00e9', 'meridian=%E0%A4%A', 'meridian=..']) {
      await cluster.settle();
      cookie = invalid;
      for (const application of [us, eu, ap]) {
        const result = await visit(application, cookie);
        expect(result.visits).toBe(++expected);
        ({ cookie } = result);
      }
    }
  },
  'A user with a unique name': async () => {
    expect(await successes((one) => one.setName(one.region, 'ada'))).toBe(1);
    expect(await successes((one) => one.setName('bob', `bob-${one.region}`))).toBe(3);
    const { items } = await us.exact.listPage({ prefix: 'name:bob' });
    const user = await us.exact.get<{ name: string }>('user:bob');
    expect(items.map(({ key }) => key)).toEqual([`name:${user?.value.name}`]);
  },
  'Finding a record by another field': async () => {
    await everywhere((one) => one.saveCustomer('1', { name: 'Ada', city: one.region }));
    const found = await everywhere((one) => one.customersIn(one.region));
    expect(found.flat()).toEqual([(await us.exact.get('customer/1'))?.value]);
    await everywhere((one) => one.saveCustomer('1', undefined));
    expect((await us.exact.listPage({ prefix: 'by-city/' })).items).toEqual([]);
    await everywhere((one) => one.saveCustomer(one.region, { name: one.region, city: 'Turin' }));
    expect(await eu.customersIn('Turin')).toHaveLength(3);
  },
  'A unique number': async () => {
    expect(new Set(await everywhere(({ exact }) => exact.increment('last-invoice'))).size).toBe(3);
  },
  'Orders, the newest first': async () => {
    await everywhere((one) => Promise.all([one.order('ada', ['lamp']), one.order('ada', ['bulb'])]));
    await expect.poll(async () => (await eu.nearby.listPage({ prefix: 'orders/ada/' })).items).toHaveLength(6);
  },
  'Tenants that each live in one region': async () => {
    const acme = us.tenant('acme');
    expect(await Promise.all([us.signUp('acme', 'us'), eu.signUp('other', 'eu')])).toEqual([true, true]);
    expect(await eu.signUp('acme', 'eu')).toBe(false);
    await expect(eu.moveTenant('acmee', 'ap')).rejects.toThrow('NAMESPACE_NOT_FOUND');
    await eu.nearby.put('plan', 'gold', acme);
    let isMoving = true;
    const move = eu.moveTenant('acme', 'ap').finally(() => {
      isMoving = false;
    });
    await eventually(async () => (await us.nearby.health()).layout.phase !== 'stable', { what: 'the move' });
    await expect(us.moveTenant('other', 'us')).rejects.toThrow('LAYOUT_CONFLICT');
    let visits = 0;
    for (; isMoving; visits += 3) await everywhere(({ nearby }) => nearby.increment('visits', 1, acme));
    await move;
    expect(visits).toBeGreaterThan(3);
    await inSplit(async () => {
      const { items } = await ap.nearby.listPage({ ...acme, prefix: '' });
      expect(items.map(({ value }) => value)).toEqual(['gold', visits]);
      await expect(us.nearby.get('plan', { ...acme, timeoutMs: 1_000 })).rejects.toThrow('REPLICA_UNAVAILABLE');
    });
  },
  'A leader': async () => {
    const first = Promise.withResolvers<{ fence: number; signal: AbortSignal }>();
    // Its work never ends, like that of a process that hangs.
    void ap.lead((fence, signal) => new Promise(() => first.resolve({ fence, signal })));
    const old = await first.promise;
    const steps: unknown[] = [];
    const work = async (fence: number): Promise<void> => {
      steps.push({ hasOldStopped: old.signal.aborted, isFenced: fence > old.fence });
      await us.nearby.put('work', fence);
      steps.push('done');
    };
    await inSplit(() => Promise.all([us.lead(work), eu.lead(work)]));
    const term = [{ hasOldStopped: true, isFenced: true }, 'done'];
    expect(steps).toEqual([...term, ...term]);
  },
  'Revocable API keys': async () => {
    const [revoked, kept] = [await us.issueKey('ada'), await eu.issueKey('bob')];
    expect(await everywhere((one) => one.ownerOf(revoked.secret))).toEqual(['ada', 'ada', 'ada']);
    expect(await ap.ownerOf(revoked.id)).toBeUndefined();
    await inSplit(async () => {
      await us.revokeKey(revoked.id);
      expect([await eu.ownerOf(revoked.secret), await eu.ownerOf(kept.secret)]).toEqual([undefined, 'bob']);
      await expect(ap.ownerOf(revoked.secret)).rejects.toThrow('QUORUM_UNAVAILABLE');
      await expect(ap.issueKey('eve')).rejects.toThrow('QUORUM_UNAVAILABLE');
      await expect(ap.revokeKey(kept.id)).rejects.toThrow('QUORUM_UNAVAILABLE');
    });
    expect(await everywhere((one) => one.ownerOf(revoked.secret))).toEqual([undefined, undefined, undefined]);
  },
  'A cart': async () => {
    const carts = {
      old: { tea: 1, jam: 1 },
      filled: { tea: 4 },
      emptied: { tea: 1 },
      raced: { tea: 2 },
      bought: { jam: 1 },
    };
    for (const cart of Object.keys(carts)) {
      await us.addItem(cart, 'tea', 1);
      // The week is nearly over.
      await us.nearby.touch(cart, 3_600);
    }
    await us.addItem('old', 'jam', 1);
    await inSplit(async () => {
      await everywhere((one) => one.addItem('filled', 'tea', 1));
      await everywhere((one) => one.setCount('emptied', 'tea', 0));
      await Promise.all([us.setCount('raced', 'tea', 0), ap.addItem('raced', 'tea', 2)]);
      await Promise.all([us.nearby.delete('bought'), ap.addItem('bought', 'jam', 1)]);
    });
    await us.addItem('emptied', 'tea', 1);
    for (const [cart, items] of Object.entries(carts)) {
      await expectEverywhere(cart, { items });
      expect(Date.parse((await eu.nearby.get(cart))?.expiresAt ?? '') - Date.now(), cart).toBeGreaterThan(SIX_DAYS_MS);
    }
  },
  'A session store': async () => {
    const [ended, used] = [await us.logIn('ada'), await us.logIn('bob')];
    await inSplit(async () => {
      await us.nearby.delete(`session:${ended}`);
      await ap.sessionOf(ended);
      await ap.setTheme(ended, null);
      await expect(us.setTheme(ended, 'dark')).rejects.toThrow('KEY_NOT_FOUND');
      await ap.sessionOf(used);
      await us.nearby.touch(`session:${used}`, 1);
      await eventually(async () => !(await us.nearby.get(`session:${used}`)), { what: 'the end of the session' });
    });
    await expectEverywhere(`session:${ended}`, undefined);
    await expectEverywhere(`session:${used}`, { user: 'bob' });
  },
  'A rate limiter': async () => {
    await inSplit(async () => {
      for (const one of [us, ap]) expect(await successes(() => one.isAllowed('ada', 2))).toBe(2);
    });
    await expectEverywhere('rate:ada:0', 6);
    expect(await eu.isAllowed('ada', 6)).toBe(false);
  },
  'Feature flags': async () => {
    await ap.nearby.put('flag/new', true);
    const flags = await ap.nearby.mirror<boolean>('flag/');
    onTestFinished(() => flags.close());
    await inSplit(async () => {
      await us.nearby.put('flag/new', false);
      expect(flags.get('flag/new')).toBe(true);
    });
    await expect.poll(() => flags.get('flag/new')).toBe(false);
  },
};

describe('the recipes of the guide', () => {
  it('all have their races here', () => {
    expect(new Set(Object.keys(RACES))).toEqual(new Set(PAGE.match(/(?<=^## ).*/gm)));
  });

  it.each(Object.entries(RACES))('keep their promises in races: %s', (_heading, race) => race());

  it("serve a session at the level quorum, if a killed node has the session's last write", async () => {
    const own = await newCluster({ us: ['a'], eu: ['b'], ap: ['c'] }, 400);
    onTestFinished(() => own.remove());
    await own.startAll({ args: ['--wan-lab'] });
    const writer = own.client('a', { consistency: 'session', session: true });
    await writer.put('name', 'old', { consistency: 'quorum' });
    await writer.put('name', 'lost');
    await own.process('a').kill();
    const client = own.client('b', { consistency: 'session', session: writer.session as string });
    await expect(client.get('name', { timeoutMs: 1_000 })).rejects.toMatchObject({ code: 'SESSION_NOT_COVERED' });
    expect((await us.orQuorum((options) => client.get('name', options)))?.value).toBe('old');
    expect(await us.orQuorum((options) => client.increment('count', 1, options))).toBe(1);
  });
});

describe("the examples of the client's guide, in several regions at once,", () => {
  const valuesOf = async (key: string) => new Set((await eu.nearby.get(key))?.siblings?.map(({ value }) => value));

  it('count every seat', async () => {
    await us.exact.put('show', 5);
    await Promise.all([us.bookSeat('show'), ap.bookSeat('show')]);
    expect((await eu.exact.get('show'))?.value).toBe(7);
  });

  it('keep both preferences', async () => {
    await us.setPreference('preferences', 'theme', 'dark');
    await inSplit(() =>
      Promise.all([us.setPreference('preferences', 'theme', null), ap.setPreference('preferences', 'font', 'large')]),
    );
    await expectEverywhere('preferences', { theme: null, font: 'large' });
  });

  it('never call a new address verified', async () => {
    await us.changeEmail('account', 'old');
    await inSplit(() => Promise.all([us.verifyEmail('account', 'old'), ap.changeEmail('account', 'new')]));
    await expect
      .poll(() => valuesOf('account'))
      .toEqual(
        new Set([
          { email: 'old', verified: true },
          { email: 'new', verified: false },
        ]),
      );
    await expect(eu.verifyEmail('account', 'new')).rejects.toThrow('UNRESOLVED_CONFLICT');
  });

  it('lose no item of a list', async () => {
    await inSplit(() => everywhere((one) => one.addToList('list', one.region)));
    await inSplit(() => Promise.all([us.addToList('list', 'jam'), ap.addToList('list', 'tea')]));
    await inSplit(() => everywhere((one) => one.resolveList('list')));
    await expectEverywhere('list', ['ap', 'eu', 'jam', 'tea', 'us']);
  });
});
