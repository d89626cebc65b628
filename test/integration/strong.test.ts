// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import type { Receipt } from '@meridian/client/api/types';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Demo, REGIONS, type Region, startDemo } from '../support/demo.ts';
import { eventually } from '../support/eventually.ts';
import { ask, type HttpResponse, missingRegions, wasRejected } from '../support/http.ts';

const ROUNDS = 15;
const WRITERS_PER_REGION = 3;
const COUNTERS = 4;
const PAUSE_MS = 80;
const KILLED = 'us-east';

interface Created {
  readonly key: string;
  readonly etag: string;
}

interface Counter {
  acknowledged: number;
  /** Increments with an unknown outcome. */
  unknown: number;
}

describe('a namespace of mode strong in three regions', () => {
  let demo: Demo;
  const after = (region: Region, steps: number): Region =>
    REGIONS[(REGIONS.indexOf(region) + steps) % REGIONS.length] as Region;
  const url = (region: Region, key: string, query = '') => `${demo.urls[region]}/namespaces/exact/kv/${key}${query}`;
  const get = (region: Region, key: string, query = '') => ask(url(region, key, query));
  const put = (region: Region, key: string, value: unknown, headers: Record<string, string> = {}) =>
    ask(url(region, key), { method: 'PUT', body: { value }, headers });
  const etagOf = ({ headers }: HttpResponse): string => headers.get('etag') ?? '';

  beforeAll(async () => {
    demo = await startDemo({ wan: { rttMs: 0 } });
    await demo.waitUntilConnected();
    const created = await ask(`${demo.urls['us-east']}/namespaces/exact`, { method: 'PUT', body: { mode: 'strong' } });
    expect([created.status, created.body?.mode]).toEqual([201, 'strong']);
  });

  afterAll(() => demo?.remove());

  it('is read by lease where it has local reads, and with a bound on staleness elsewhere', async () => {
    const receipts: Receipt[] = [];
    const clientIn = (region: Region) =>
      demo.client(region, { namespace: 'flags', receipt: (one) => receipts.push(one) });
    const [writer, reader] = [clientIn('us-east'), clientIn('ap-northeast')];
    await writer.putNamespace('flags', { mode: 'strong', localReads: ['ap-northeast'] });
    for (const value of [1, 2, 3]) {
      await writer.put('flag', value);
      expect((await reader.get('flag'))?.value).toBe(value);
      await eventually(async () => (await reader.get('flag')) && receipts.at(-1)?.isByLease, { what: 'a lease' });
    }
    await eventually(
      async () => (await writer.get('flag', { maxStalenessMs: 60_000 })) && receipts.at(-1)?.rounds === 0,
      { what: 'a read without a round' },
    );
    await writer.dropNamespace('flags');
  });

  it('lets exactly one of three regions succeed with a compare-and-set', async () => {
    const wins = new Map<Region, number>();
    let etag = etagOf(await put('us-east', 'contended', 'begin'));
    for (let round = 0; round < ROUNDS; round++) {
      const tried = await Promise.all(
        REGIONS.map(async (region, at) => {
          // Vary the order of the regions.
          await sleep(((round + at) % 3) * 0.5);
          return put(region, 'contended', `${round} of ${region}`, { 'if-match': etag });
        }),
      );
      expect(tried.map(({ status }) => status).toSorted((left, right) => left - right)).toEqual([200, 412, 412]);
      const winner = REGIONS[tried.findIndex(({ status }) => status === 200)] as Region;
      wins.set(winner, (wins.get(winner) ?? 0) + 1);
      etag = etagOf(tried[REGIONS.indexOf(winner)] as HttpResponse);
      for (const region of REGIONS) {
        const found = await get(region, 'contended');
        expect([found.body?.value, etagOf(found)]).toEqual([`${round} of ${winner}`, etag]);
      }
    }
    console.info(`${ROUNDS} rounds won: ${[...wins].map(([region, count]) => `${region} ${count}`).join(', ')}`);
  });

  it('counts operations in the metrics by their real consistency level', async () => {
    await put('ap-northeast', 'counted', 1);
    await get('ap-northeast', 'counted');
    await get('ap-northeast', 'counted', '?consistency=eventual');
    const metrics = await (await fetch(`${demo.urls['ap-northeast']}/metrics`)).text();
    for (const [operation, level] of [
      ['put', 'strong'],
      ['get', 'strong'],
      ['get', 'eventual'],
    ])
      expect(metrics).toMatch(new RegExp(`operation_seconds_count\\{operation="${operation}",level="${level}"`));
    expect(metrics).not.toContain('operation_seconds_count{operation="put",level="eventual"');
  });

  it('lets exactly one of three regions create a key, with If-None-Match and with POST', async () => {
    for (let round = 0; round < ROUNDS; round++) {
      const key = `lock-${round}`;
      const tried = await Promise.all(
        REGIONS.map((region) =>
          round % 2 === 0
            ? put(region, key, region, { 'if-none-match': '*' })
            : ask(url(region, ''), { method: 'POST', body: { key, value: region } }),
        ),
      );
      const rejected = round % 2 === 0 ? [412, 'CONDITION_FAILED'] : [409, 'KEY_EXISTS'];
      const winner = tried.findIndex(({ status }) => status === 201);
      expect(winner).toBeGreaterThanOrEqual(0);
      tried.forEach(({ status, body }, at) => {
        if (at !== winner) expect([status, body?.code]).toEqual(rejected);
      });
      for (const region of REGIONS) expect((await get(region, key)).body?.value).toBe(REGIONS[winner]);
    }
  });

  it('accepts entity tags of both forms of a value, also after a compressing proxy changed them', async () => {
    await put('us-east', 'tagged', 'first');
    for (const form of ['', '?raw'])
      for (const [at, region] of REGIONS.entries()) {
        const tag = (await fetch(url(region, 'tagged') + form)).headers.get('etag') ?? '';
        const sent = { 'if-match': [tag, `W/${tag}`, `${tag.slice(0, -1)}-gzip"`][at] ?? tag };
        expect((await put(region, 'tagged', 'next', sent)).status, sent['if-match']).toBe(200);
        expect((await put(region, 'tagged', 'late', sent)).body?.code, sent['if-match']).toBe('CONDITION_FAILED');
      }
  });

  it('rejects invalid conditions', async () => {
    const { headers } = await put('us-east', 'plain', 'value');
    const tag = headers.get('etag') ?? '';
    expect((await put('eu-central', 'plain', 'no', { 'if-none-match': tag })).body?.code).toBe('INVALID_PARAMETER');
    expect((await put('eu-central', 'plain', 'no', { 'if-match': tag, 'if-none-match': '*' })).body?.code).toBe(
      'INVALID_PARAMETER',
    );
    const inDefault = await ask(`${demo.urls['us-east']}/kv/plain`, {
      method: 'PUT',
      body: { value: 1 },
      headers: { 'if-match': '*' },
    });
    expect([inDefault.status, inDefault.body?.code]).toEqual([409, 'CONDITION_NEEDS_STRONG_NAMESPACE']);
    const deleted = await ask(url('ap-northeast', 'plain'), { method: 'DELETE', headers: { 'if-match': tag } });
    expect(deleted.status).toBe(204);
    expect((await get('us-east', 'plain')).body?.code).toBe('KEY_NOT_FOUND');
  });

  describe('while one region is killed under load and restarted', () => {
    const created: Created[] = [];
    const counters: Counter[] = Array.from({ length: COUNTERS }, () => ({ acknowledged: 0, unknown: 0 }));
    const problems: string[] = [];
    let retries = 0;
    let isOver = false;

    beforeAll(async () => {
      for (let at = 0; at < COUNTERS; at++) await put('us-east', `counter-${at}`, 0);
      const writers = REGIONS.flatMap((region) =>
        Array.from({ length: WRITERS_PER_REGION }, (_none, at) => write(region, `${region}-${at}`)),
      );
      await goesOn(40);
      await demo.kill(KILLED);
      await goesOn(20);
      await demo.waitUntilReady(KILLED);
      await goesOn(41);
      await eventually(async () => counters.every(({ acknowledged }) => acknowledged > 0), {
        what: 'additions to all',
      });
      isOver = true;
      await Promise.all(writers);
      await demo.waitUntilConnected();
      const sum = (of: keyof Counter) => counters.reduce((total, counter) => total + counter[of], 0);
      console.info(
        `${created.length} creations, ${retries} tries of them again; ${sum('acknowledged')} additions, ${sum('unknown')} unknown`,
      );
    });

    /** Waits until this many more keys were created. */
    async function goesOn(creations: number): Promise<void> {
      const before = created.length;
      await eventually(async () => created.length >= before + creations, { what: `${creations} more creations` });
    }

    async function write(region: Region, name: string): Promise<void> {
      for (let count = 0; !isOver; count++) {
        await create(region, `of-${name}-${count}`);
        await add(region, count % COUNTERS);
        await sleep(PAUSE_MS);
      }
    }

    /** Creates a key, and retries in other regions until one acknowledges it. */
    async function create(home: Region, key: string): Promise<void> {
      const headers = { 'if-none-match': '*', 'idempotency-key': key };
      for (let tries = 0; tries < 200; tries++) {
        const response = await put(after(home, tries), key, key, headers).catch(() => undefined);
        if (response?.status === 201) {
          created.push({ key, etag: etagOf(response) });
          return;
        }
        // A 412 would be wrong, because the key can only come from an earlier attempt of the same request.
        if (response && response.status < 500)
          problems.push(`${key}: ${response.status} ${String(response.body?.code)}`);
        retries += 1;
        await sleep(20);
      }
      problems.push(`${key} was never created`);
    }

    async function add(region: Region, at: number): Promise<void> {
      const counter = counters[at] as Counter;
      const found = await get(region, `counter-${at}`).catch(() => undefined);
      if (found?.status !== 200) return;
      const value = Number(found.body?.value) + 1;
      try {
        const { status, body } = await put(region, `counter-${at}`, value, { 'if-match': etagOf(found) });
        if (status === 200) counter.acknowledged += 1;
        else if (body?.code === 'OUTCOME_UNKNOWN' || status < 503) {
          if (status !== 412) counter.unknown += 1;
        } else if (!/UNAVAILABLE|SHUTTING_DOWN/.test(String(body?.code)))
          problems.push(`counter: ${status} ${String(body?.code)}`);
      } catch (error) {
        if (!wasRejected(error)) counter.unknown += 1;
      }
    }

    it('works in the other regions, and applies each request exactly once', () => {
      expect(problems).toEqual([]);
      expect(created.length).toBeGreaterThan(100);
      expect(retries).toBeGreaterThan(0);
    });

    it('loses no acknowledged write in any region', async () => {
      for (const region of REGIONS) {
        const lost: string[] = [];
        for (let at = 0; at < created.length; at += 32) {
          const some = created.slice(at, at + 32);
          const response = await Promise.all(some.map(({ key }) => get(region, key)));
          some.forEach(({ key, etag }, index) => {
            const found = response[index] as HttpResponse;
            if (found.body?.value !== key || etagOf(found) !== etag)
              lost.push(`${key}: ${found.status} ${etagOf(found)}`);
          });
        }
        expect(lost).toEqual([]);
      }
    });

    it('counts every increment once', async () => {
      for (const [at, { acknowledged, unknown }] of counters.entries()) {
        const values = await Promise.all(
          REGIONS.map(async (region) => (await get(region, `counter-${at}`)).body?.value),
        );
        expect(new Set(values).size).toBe(1);
        expect(values[0]).toBeGreaterThanOrEqual(acknowledged);
        expect(values[0]).toBeLessThanOrEqual(acknowledged + unknown);
      }
    });

    it('returns the same values to eventual reads after the load', async () => {
      for (const region of REGIONS) {
        await eventually(
          async () => {
            const response = await Promise.all(created.map(({ key }) => get(region, key, '?consistency=eventual')));
            return response.every((found, at) => etagOf(found) === created[at]?.etag);
          },
          { what: `all that was created in ${region}`, everyMs: 500 },
        );
      }
    });

    it('keeps all data after all regions were restarted', async () => {
      const { dataDir } = demo;
      await demo.stop();
      demo = await startDemo({ wan: { rttMs: 0 }, dataDir });
      await demo.waitUntilConnected();
      const response = await Promise.all(created.map(({ key }, at) => get(REGIONS[at % 3] as Region, key)));
      expect(response.map((found) => etagOf(found))).toEqual(created.map(({ etag }) => etag));
      const { key, etag } = created[0] as Created;
      const again = await put('ap-northeast', key, key, { 'if-none-match': '*', 'idempotency-key': key });
      expect([again.status, etagOf(again)]).toEqual([201, etag]);
      const other = await put('ap-northeast', key, 'other', { 'idempotency-key': key });
      expect([other.status, other.body?.code]).toEqual([422, 'IDEMPOTENCY_KEY_REUSED']);
    });
  });

  it('returns 503 with the missing regions without a majority, but still serves eventual reads', async () => {
    await put('us-east', 'alone', 'value');
    await eventually(async () => (await get('us-east', 'alone', '?consistency=eventual')).status === 200, {
      what: 'the value in us-east',
    });
    await demo.isolate('us-east');
    const [write, read] = await eventually(
      async () => {
        const both = await Promise.all([put('us-east', 'alone', 'no'), get('us-east', 'alone')]);
        return both.every(({ status }) => status === 503) && both;
      },
      { what: 'a region that knows that it is alone' },
    );
    for (const response of [write, read]) {
      expect(response?.body).toMatchObject({ code: 'QUORUM_UNAVAILABLE', required: 2, reached: 1 });
      expect(missingRegions(response as HttpResponse)).toEqual(['ap-northeast', 'eu-central']);
    }
    expect((await get('us-east', 'alone', '?consistency=eventual')).body?.value).toBe('value');
    await demo.heal();
    await demo.waitUntilConnected();
    expect((await get('us-east', 'alone')).status).toBe(200);
  });
});
