// What a context means at every front end: it is a condition, and a put with it states the expiry that it has read.

import { setTimeout } from 'node:timers/promises';
import { type MeridianClient, MeridianRequestError, type Mirror } from '@meridian/client';
import type { BatchOperation } from '@meridian/client/api/types';
import { ServedNode } from '@meridian/server/cli/served-node.testing';
import { beforeEach, describe, expect, it } from 'vitest';
import { batchingClient } from './automatic-batching.testing.ts';

const node = ServedNode.forEachTest();
const NEW = { n: 9 };
const LATER = '2200-01-31T12:00:00.000Z';
let db: MeridianClient;

beforeEach(async () => {
  db = await batchingClient(node);
});

interface Given {
  readonly context: string;
  readonly namespace?: string;
  readonly overlap?: 'keep';
  readonly ttl?: number | null;
  readonly expiresAt?: string | null;
}

/** Writes the key `k`, and returns `ok` or the code of its error. */
type Write = (given: Given) => Promise<string>;

function codeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'ok',
    (error: unknown) => {
      if (!(error instanceof MeridianRequestError)) throw error;
      return error.results?.[0]?.code ?? error.code;
    },
  );
}

async function http(method: string, { namespace = 'default', overlap }: Given, body: object, context?: string) {
  const headers = {
    'content-type': 'application/json',
    ...(overlap && { 'meridian-overlap': overlap }),
    ...(context !== undefined && { 'meridian-context': context }),
  };
  const url = `${node.endpoint}/namespaces/${namespace}/kv/k`;
  const response = await fetch(url, { method, headers, body: JSON.stringify(body) });
  const text = await response.text();
  return response.ok ? 'ok' : String(JSON.parse(text).code);
}

async function command(line: string, { context, namespace = 'default', overlap, ttl, expiresAt }: Given) {
  const flags = Object.entries({ context, namespace, overlap, ttl, 'expires-at': expiresAt })
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `--${name}=${value}`);
  const { code, err } = await node.run([line, ...flags].join(' '));
  return code === 0 ? 'ok' : (/[A-Z]+_[A-Z_]+/.exec(err)?.[0] ?? err);
}

/** The second call makes the client send both in one request. */
function besideAnother(call: Promise<unknown>, { namespace }: Given): Promise<string> {
  return Promise.all([codeOf(call), db.put('other', 1, { namespace })]).then(([code]) => code);
}

function inBatch(operation: object, { namespace, ...fields }: Given): Promise<string> {
  return codeOf(db.batch([{ key: 'k', ...operation, ...fields } as BatchOperation], { namespace }));
}

const sleep = (ms: number) => node.simulated.onCluster(({ time }) => time.sleep(ms));

/** A watch may wait for timers of the node, whose time passes only when it is told to. */
async function mirroredEntry(namespace: string) {
  let mirror: Mirror | undefined;
  const opening = db.mirror({ key: 'k' }, { namespace }).then((opened) => (mirror = opened));
  while (!mirror) await Promise.race([opening, sleep(100).then(() => setTimeout(5))]);
  mirror.close();
  return mirror.entry('k');
}

const envelopeOf = ({ ttl, expiresAt }: Given) => ({ value: NEW, ttl, expiresAt });

const PUTS: Readonly<Record<string, Write>> = {
  'PUT with the header': (given) => http('PUT', given, envelopeOf(given), given.context),
  'PUT with the field': (given) => http('PUT', given, { ...envelopeOf(given), context: given.context }),
  'a put in a batch': (given) => inBatch({ op: 'put', value: NEW }, given),
  put: (given) => codeOf(db.put('k', NEW, given)),
  'put in an automatic batch': (given) => besideAnother(db.put('k', NEW, given), given),
  putText: (given) => codeOf(db.putText('k', JSON.stringify(NEW), given)),
  putRaw: (given) => codeOf(db.putRaw('k', new Uint8Array(1), 'image/png', given)),
  'meridian put': (given) => command(`put k ${JSON.stringify(NEW)}`, given),
};
const DELETES: Readonly<Record<string, Write>> = {
  'DELETE with the header': (given) => http('DELETE', given, {}, given.context),
  'DELETE with the field': (given) => http('DELETE', given, { context: given.context }),
  'a delete in a batch': (given) => inBatch({ op: 'delete' }, given),
  delete: (given) => codeOf(db.delete('k', given)),
  'delete in an automatic batch': (given) => besideAnother(db.delete('k', given), given),
  'meridian delete': (given) => command('delete k', given),
};
const MERGES: Readonly<Record<string, Write>> = {
  PATCH: (given) => http('PATCH', given, { merge: NEW }, given.context),
  merge: (given) => codeOf(db.merge('k', NEW, given)),
  'merge in an automatic batch': (given) => besideAnother(db.merge('k', NEW, given), given),
};

describe('a context is a condition', () => {
  it.each(Object.entries({ ...PUTS, ...DELETES, ...MERGES }))('of %s', async (_name, write) => {
    await node.putNamespace('latest', { conflict: 'lww' });
    for (const namespace of ['default', 'latest']) {
      const ofMissing = await db.read('k', { namespace });
      const ofOld = await db.put('k', { n: 1 }, { namespace });
      await db.put('k', { n: 2 }, { namespace });
      for (const { context } of [ofMissing, ofOld])
        expect(await write({ context, namespace })).toBe('CONDITION_FAILED');
      const { entry, context } = await db.read('k', { namespace });
      expect(entry).toMatchObject({ value: { n: 2 }, conflict: false });
      expect(await write({ context, namespace })).toBe('ok');
    }
  });

  it.each(Object.entries({ ...PUTS, ...DELETES }))('unless %s asks to keep both writes', async (name, write) => {
    const { context } = await db.put('k', 'seen');
    await db.put('k', 'unseen');
    expect(await write({ context, overlap: 'keep' })).toBe('ok');
    const entry = await db.get('k');
    if (name in PUTS) expect(entry?.siblings).toMatchObject([{}, { value: 'unseen' }]);
    else expect(entry).toMatchObject({ value: 'unseen', overruled: [{ path: [] }] });
  });

  it('that an increment in between does not fail', async () => {
    const { context } = await db.put('k', { n: 1 });
    await db.increment('k', { n: 1 });
    await db.put('k', { n: 10 }, { context });
    expect(await db.get('k')).toMatchObject({ value: { n: 11 }, conflict: false });
  });

  it('that the level strong cannot honour in an eventual namespace', async () => {
    const options = { context: (await db.put('k', 1)).context, consistency: 'strong' } as const;
    expect(await codeOf(db.put('k', 2, options))).toBe('CONDITION_NEEDS_STRONG_NAMESPACE');
    expect(await codeOf(db.delete('k', options))).toBe('CONDITION_NEEDS_STRONG_NAMESPACE');
    expect(await codeOf(db.put('k', 2, { ...options, overlap: 'keep' }))).toBe('ok');
  });
});

describe('a write that cannot depend on a read', () => {
  const namespace = 'exact';
  const CALLS: Readonly<Record<string, (options: object) => Promise<unknown>>> = {
    increment: (options) => db.increment('k', { n: 1 }, options),
    touch: (options) => db.touch('k', 5, options),
    update: (options) => db.update('k', () => NEW, { ...options, whole: true }),
    ...Object.fromEntries(
      Object.entries({ put: [NEW], delete: [], increment: [{ n: 1 }], merge: [NEW] }).map(([name, given]) => [
        `tx.${name}`,
        (options: object) =>
          db.transaction((tx) => void Reflect.apply(Reflect.get(tx, name), tx, ['k', ...given, options]), {
            namespace,
          }),
      ]),
    ),
  };

  it.each(Object.entries(CALLS))('rejects its context: %s', async (_name, call) => {
    await node.putNamespace(namespace, { mode: 'strong' });
    const ofMissing = await db.read('k');
    await Promise.all([db.put('k', { n: 1 }), db.put('k', { n: 1 }, { namespace })]);
    const found = await db.read('k');
    for (const options of [ofMissing, found, found.entry!, { context: found.context }])
      await expect(call(options)).rejects.toMatchObject({
        figures: { parameter: 'context' },
        detail: expect.stringContaining('Leave it out'),
      });
    for (const entry of [await db.get('k'), await db.get('k', { namespace })])
      expect(entry).toMatchObject({ value: { n: 1 }, expiresAt: null });
  });

  it.each([
    { op: 'increment', increment: 1 },
    { op: 'touch', ttl: 5 },
    { op: 'merge', merge: NEW },
  ])('rejects it in a batch: %j', async (operation) =>
    expect(await inBatch(operation, { context: (await db.put('k', 1)).context })).toBe('INVALID_BODY'),
  );
});

describe('what is undefined for a missing key', () => {
  const CALLS: Readonly<Record<string, (options: object | undefined) => Promise<unknown>>> = {
    put: (options) => db.put('k', NEW, options),
    putText: (options) => db.putText('k', '1', options),
    putRaw: (options) => db.putRaw('k', new Uint8Array(1), 'image/png', options),
    delete: (options) => db.delete('k', options),
    merge: (options) => db.merge('k', NEW, options),
  };

  it.each(Object.entries(CALLS))('is no option of %s, which takes the result of read', async (_name, call) => {
    await db.put('k', { n: 1 });
    const [entry, mirrored] = [await db.get('k'), await mirroredEntry('default')];
    for (const options of [entry, { ...entry }, mirrored, { context: undefined }])
      await expect(call(options)).rejects.toMatchObject({ code: 'INVALID_PARAMETER', detail: /`read`/ });
    const found = await db.read('k');
    expect(found.context).toBe(entry?.context);
    await call(found);
    await db.put('k', { n: 2 });
    expect(await codeOf(call(found))).toBe('CONDITION_FAILED');
  });

  it.each([{ op: 'put', value: 1 }, { op: 'delete' }])('is no context of %j in a batch', async (operation) => {
    expect(await inBatch(operation, { context: undefined as never })).toBe('INVALID_PARAMETER');
  });
});

describe('a put with the result of read', () => {
  it('keeps the media type and the expiry, unless it names another', async () => {
    await db.put('k', 'one', { contentType: 'text/plain', expiresAt: LATER });
    await db.put('k', 'two', await db.read('k'));
    expect(await db.get('k')).toMatchObject({ value: 'two', contentType: 'text/plain', expiresAt: LATER });
    await db.put('k', 'three', { ...(await db.read('k')), ttlSeconds: null });
    expect(await db.get('k')).toMatchObject({ value: 'three', contentType: 'text/plain', expiresAt: null });
  });

  it('replaces only the winner among siblings', async () => {
    for (const value of ['loser', 'winner']) await db.put('k', value, { context: '', overlap: 'keep' });
    await db.put('k', 'new', await db.read('k'));
    expect((await db.get('k'))?.siblings).toMatchObject([{ value: 'new' }, { value: 'loser' }]);
  });
});

describe.each(['eventual', 'strong'] as const)('the expiry of a value in a namespace of mode %s', (mode) => {
  const namespace = 'logins';
  const expiryNow = async () => (await db.get('k', { namespace }))?.expiresAt;
  const expiring = () => db.put('k', { n: 1 }, { namespace, expiresAt: LATER });
  const inTransaction: Write = ({ namespace: _namespace, ...fields }) =>
    codeOf(db.transact([{ op: 'put', key: 'k', value: NEW, ...fields }], { namespace }));
  beforeEach(() => node.putNamespace(namespace, { mode }));

  it.each(Object.entries(mode === 'strong' ? { ...PUTS, transact: inTransaction } : PUTS))(
    'must be stated by %s',
    async (_name, write) => {
      const read = async () => ({ namespace, context: (await db.read('k', { namespace })).context });
      await expiring();
      expect(await write(await read())).toBe('INVALID_PARAMETER');
      expect(await db.get('k', { namespace })).toMatchObject({ value: { n: 1 }, expiresAt: LATER });
      expect([await write({ ...(await read()), expiresAt: LATER }), await expiryNow()]).toEqual(['ok', LATER]);
      expect(await write({ ...(await read()), ttl: 600 })).toBe('ok');
      expect(Date.parse(String(await expiryNow()))).toBeLessThan(Date.parse(LATER));
      expect([await write({ ...(await read()), ttl: null }), await expiryNow()]).toEqual(['ok', null]);
      expect(await write(await read())).toBe('ok');
      await expiring();
      expect([await write({ ...(await read()), expiresAt: null }), await expiryNow()]).toEqual(['ok', null]);
    },
  );

  const SOURCES: Readonly<Record<string, () => Promise<string | undefined>>> = {
    'a put': async () => (await expiring()).context,
    'a merge': async () => (await db.merge('k', { m: 1 }, { namespace })).context,
    'a touch': async () => (await db.touch('k', 600, { namespace }))?.context,
    'a raw read': async () => (await db.getRaw('k', { namespace }))?.head.context,
    'a stale read': async () => (await db.get('k', { namespace, maxStalenessMs: 60_000 }))?.context,
    'a batch': async () => (await db.batch([{ op: 'get', key: 'k' }], { namespace }))[0]?.context,
    'a listing': async () => (await db.listPage({ prefix: 'k' }, undefined, { namespace })).items[0]?.context,
    'a watch': async () => (await mirroredEntry(namespace))?.context,
    ...(mode === 'strong' && {
      'a transaction': async () => (await db.transact([{ op: 'get', key: 'k' }], { namespace })).results[0]?.context,
    }),
  };

  it.each(Object.entries(SOURCES))('is in the context of %s', async (_name, contextOf) => {
    await expiring();
    await sleep(1_000);
    const [context, expiresAt] = [await contextOf(), await expiryNow()];
    await expect(db.put('k', NEW, { namespace, context })).rejects.toMatchObject({
      figures: { reason: 'expiry-required', expiresAt },
    });
  });

  it('must be stated if it has passed since the read, but not if it had passed before', async () => {
    await db.put('k', 1, { namespace, ttlSeconds: 60 });
    // Nodes cache the context of a key that is read often.
    const [before] = await Promise.all(Array.from({ length: 20 }, () => db.read('k', { namespace })));
    await sleep(61_000);
    expect(await codeOf(db.put('k', 2, { namespace, context: before?.context }))).toBe('INVALID_PARAMETER');
    const { entry, context } = await db.read('k', { namespace });
    expect([entry, await codeOf(db.put('k', 2, { namespace, context }))]).toEqual([undefined, 'ok']);
  });

  it('is the default TTL of the namespace, if it has one', async () => {
    await node.putNamespace(namespace, { mode, defaultTtlSeconds: 600 });
    const { expiresAt } = await db.put('k', NEW, { namespace, context: (await expiring()).context });
    expect(Date.parse(String(expiresAt))).toBeLessThan(Date.parse(LATER));
  });
});

it('gives a raw put advice on the expiry that it can follow', async () => {
  const send = async (query: string, type = 'text/plain', body = 'two') => {
    const { context } = await db.put('k', 'one', { contentType: 'text/plain', expiresAt: LATER });
    const headers = { 'content-type': type, 'meridian-context': context };
    return (await fetch(`${node.endpoint}/kv/k${query}`, { method: 'PUT', headers, body })).text();
  };
  const { detail } = JSON.parse(await send('')) as { detail: string };
  expect(detail).toMatch(/\?ttl=SECONDS.*\?ttl=null/);
  await send('?ttl=null');
  expect(await db.get('k')).toMatchObject({ value: 'two', expiresAt: null });
  const envelope = /\{.*\}/.exec(detail)?.[0].replace('BASE64', btoa('two')).replace('TYPE', 'text/plain');
  await send('', 'application/json', envelope);
  expect(await db.get('k')).toMatchObject({ value: 'two', contentType: 'text/plain', expiresAt: LATER });
});

it('tells a user of the command line which flags state the expiry', async () => {
  const { context } = await db.put('k', 1, { expiresAt: LATER });
  expect((await node.run(`put k 2 --context=${context}`)).err).toContain(`--expires-at ${LATER}`);
});
