// @module-tag ci

import type { PortableRecord } from '@meridian/server/node/service/replication';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { contentsOf, differences, type StoreContents } from '../support/changes.ts';
import { faultsIn } from '../support/check-contents.ts';
import { type Demo, REGIONS, type Region, startDemo } from '../support/demo.ts';
import { eventually } from '../support/eventually.ts';
import { ask, type HttpResponse, missingRegions } from '../support/http.ts';
import { type AttemptedWrite, Load } from '../support/load.ts';
import { moveSession, type SessionReads } from '../support/moving-session.ts';

const CUT_OFF = 'ap-northeast';
const KILLED = 'eu-central';
const PAUSED = 'us-east';
const WRITERS_PER_REGION = 4;
const RTT_MS = 30;
const LEVELS = ['eventual', 'session', 'quorum'];
const EVENTUAL_WRITES = 20;

interface Sides {
  readonly minority: HttpResponse;
  readonly majority: HttpResponse;
}

describe('three regions under load, partitioned and healed, one killed, another paused', () => {
  let demo: Demo;
  let load: Load;
  let contents: readonly StoreContents[];
  let cutQuorumWrite: Sides;
  let cutQuorumRead: Sides;
  let cutEventual: readonly HttpResponse[];
  const sessionReads: SessionReads = { reads: 0, readsElsewhere: 0, unserved: 0, faults: [] };
  const url = (region: Region, key: string, query = '') => `${demo.urls[region]}/kv/${encodeURIComponent(key)}${query}`;

  beforeAll(async () => {
    demo = await startDemo({ wan: { rttMs: RTT_MS } });
    await demo.waitUntilConnected();
    load = new Load(demo);
    let isOver = false;
    await prepare();
    load.start(WRITERS_PER_REGION);
    const sessions = ['anna', 'bela'].map((name) => moveSession(demo, name, sessionReads, () => isOver));
    await waitForWrites(200);
    await demo.isolate(CUT_OFF);
    await duringSplit();
    await waitForWrites(200);
    await demo.heal();
    await waitForWrites(100);
    await demo.kill(KILLED);
    await waitForWrites(50);
    await demo.waitUntilReady(KILLED);
    await demo.waitUntilConnected();
    await pause(PAUSED);
    await eventually(async () => isLoadSufficient(), { what: 'writes of every kind in every region' });
    isOver = true;
    await Promise.all([load.stop(), ...sessions]);
    contents = await eventually(quiet, { what: 'the same records in all regions', everyMs: 500 });
    const count = (outcome: string) => load.attempts.filter((one) => one.outcome === outcome).length;
    console.info(
      `${load.attempts.length} writes: ${count('acknowledged')} acknowledged, ${count('refused')} refused, ${count('unknown')} unknown; ` +
        `${sessionReads.reads} session reads, ${sessionReads.readsElsewhere} in another region, ${sessionReads.unserved} not served`,
    );
  });

  afterAll(() => demo?.remove());

  const acknowledged = () => load.attempts.filter(({ outcome }) => outcome === 'acknowledged');

  /** Waits until this many more writes were acknowledged. */
  async function waitForWrites(writes: number): Promise<void> {
    const before = acknowledged().length;
    await eventually(async () => acknowledged().length >= before + writes, { what: `${writes} more writes` });
  }

  /** Whether there was enough load for meaningful results. */
  function isLoadSufficient(): boolean {
    const done = acknowledged();
    const everywhere = REGIONS.flatMap((region) =>
      LEVELS.map((level) => done.filter((one) => one.region === region && one.level === level).length),
    );
    const deletes = done.filter(({ value }) => value === null).length;
    return done.length > 500 && Math.min(...everywhere) > 10 && deletes > 20 && sessionReads.readsElsewhere > 20;
  }

  /** Pauses the process of a region until its peers consider it unreachable. */
  async function pause(region: Region): Promise<void> {
    const pid = await demo.pid(region);
    const others = REGIONS.filter((other) => other !== region);
    const isGivenUp = async () => {
      const healths = await Promise.all(others.map((other) => demo.client(other).health()));
      return healths.every(({ peers }) => peers.some((peer) => peer.region === region && !peer.reachable));
    };
    process.kill(pid, 'SIGSTOP');
    try {
      await eventually(isGivenUp, { what: `peers that notice the pause of ${region}` });
    } finally {
      process.kill(pid, 'SIGCONT');
    }
    await demo.waitUntilConnected();
  }

  /** Writes keys, and waits until every region has them before the partition. */
  async function prepare(): Promise<void> {
    for (const key of ['both-write', 'delete-and-write', 'both-delete', 'deleted']) {
      await load.put('us-east', key, `${key}-before`, { level: 'quorum' });
      for (const region of REGIONS) {
        await eventually(async () => (await ask(url(region, key))).status === 200, { what: `${key} in ${region}` });
      }
    }
  }

  async function contextAt(region: Region, key: string): Promise<string> {
    return (await ask(url(region, key))).headers.get('meridian-context') ?? '';
  }

  async function duringSplit(): Promise<void> {
    const inSplit = { level: 'eventual' } as const;
    const put = async (region: Region, key: string, value: string | null) => {
      const context = await contextAt(region, key);
      const { attempt } = await load.put(region, key, value, { ...inSplit, context });
      expect(attempt.outcome).toBe('acknowledged');
    };
    await put('us-east', 'both-write', 'of-us-east');
    await put(CUT_OFF, 'both-write', 'of-ap-northeast');
    await put('us-east', 'delete-and-write', null);
    await put(CUT_OFF, 'delete-and-write', 'written-meanwhile');
    await put('us-east', 'both-delete', null);
    await put(CUT_OFF, 'both-delete', null);
    await put('us-east', 'deleted', null);
    await load.put('us-east', 'blind-both', 'blind-us-east', inSplit);
    await load.put(CUT_OFF, 'blind-both', 'blind-ap-northeast', inSplit);
    const quorum = async (region: Region, method: 'PUT' | 'GET') => {
      const body = method === 'PUT' ? { value: `${region} alone` } : undefined;
      return ask(url(region, 'quorum-in-split', '?consistency=quorum'), {
        method,
        body,
        headers: { 'meridian-receipt': '1' },
      });
    };
    cutQuorumWrite = { minority: await quorum(CUT_OFF, 'PUT'), majority: await quorum('us-east', 'PUT') };
    cutQuorumRead = { minority: await quorum(CUT_OFF, 'GET'), majority: await quorum(KILLED, 'GET') };
    const eventualWrites = REGIONS.flatMap((region) =>
      Array.from({ length: EVENTUAL_WRITES }, (_, at) =>
        ask(url(region, `split:${region}:${at}`), {
          method: 'PUT',
          body: { value: at },
          headers: { 'meridian-receipt': '1' },
        }),
      ),
    );
    cutEventual = await Promise.all(eventualWrites);
  }

  async function quiet(): Promise<readonly StoreContents[] | undefined> {
    const all = await Promise.all(REGIONS.map((region) => contentsOf(demo.urls[region])));
    const [first, ...others] = all as [StoreContents, ...StoreContents[]];
    const different = others.flatMap((other) => differences(first, other));
    if (different.length > 0)
      throw new Error(`${different.length} keys differ, among them ${different.slice(0, 3).join(', ')}`);
    return all;
  }

  it('acknowledges writes of every kind at every level in every region', () => {
    expect(isLoadSufficient()).toBe(true);
  });

  it('rejects only quorum requests in the minority and requests to the killed region', () => {
    const failed = load.attempts.filter(({ outcome }) => outcome !== 'acknowledged');
    const unexpected = failed.filter(({ region, code, level }) => {
      if (code === undefined) return region !== KILLED;
      if (code === 'KEY_NOT_FOUND') return false;
      return (
        !(level === 'quorum' && (code === 'QUORUM_UNAVAILABLE' || code === 'OUTCOME_UNKNOWN')) && !(level === 'session')
      );
    });
    expect(unexpected).toEqual([]);
  });

  it('keeps every acknowledged write in every region unless a later one replaced it, and nothing else', () => {
    for (const one of contents) expect(faultsIn(one, load.attempts)).toEqual([]);
  });

  it('has a check that detects lost and restored writes', () => {
    const [{ store, upTo, records }] = contents as [StoreContents];
    const kept = load.attempts.find(
      ({ key, outcome }) => outcome === 'acknowledged' && key.startsWith('unique:'),
    ) as AttemptedWrite;
    const isDeleted = (key: string) =>
      load.attempts.some((other) => other.key === key && other.value === null && other.outcome === 'acknowledged');
    const deleted = load.attempts.find(
      ({ key, value }) => key.startsWith('deleted:') && value !== null && isDeleted(key),
    ) as AttemptedWrite;
    const record = records.get(`default/${deleted.key}`);
    const changed = (key: string, siblings: PortableRecord['siblings']) => {
      const before = records.get(`default/${key}`);
      return {
        store,
        upTo,
        records: new Map(records).set(`default/${key}`, {
          namespace: 'default',
          key,
          vector: before?.vector ?? {},
          siblings,
        }),
      };
    };
    expect(faultsIn(changed(kept.key, []), load.attempts)).toEqual([
      expect.stringContaining('is lost: no write replaced it'),
    ]);
    const revived = {
      timeMs: 0,
      body: Buffer.from(JSON.stringify(deleted.value)).toString('base64'),
      contentType: 'application/json',
      expiresAtMs: null,
    };
    const siblings = [
      ...(record?.siblings ?? []),
      { ...revived, store: String(deleted.dot?.store), sequence: Number(deleted.dot?.sequence) },
    ];
    expect(faultsIn(changed(deleted.key, siblings), load.attempts)).toEqual([
      expect.stringContaining('is still there, although the delete'),
    ]);
  });

  it('shows concurrent writes from both sides of a partition as the same siblings in every region', async () => {
    for (const [key, expected] of [
      ['both-write', ['of-ap-northeast', 'of-us-east']],
      ['blind-both', ['blind-ap-northeast', 'blind-us-east']],
    ] as const) {
      const responses = await Promise.all(REGIONS.map((region) => ask(url(region, key))));
      const seen = responses.map(({ body }) => [body?.value, body?.siblings, body?.context]);
      const siblings = (responses[0]?.body?.siblings ?? []) as readonly { value: string }[];
      expect(siblings.map(({ value }) => value).sort()).toEqual(expected);
      expect(responses[0]?.body?.conflict).toBe(true);
      for (const other of seen) expect(other).toEqual(seen[0]);
      for (const { headers } of responses) expect(headers.get('etag')).toBe(responses[0]?.headers.get('etag'));
    }
  });

  it('keeps a value that one side wrote while the other deleted it, and drops one that both deleted', async () => {
    for (const region of REGIONS) {
      expect((await ask(url(region, 'delete-and-write'))).body).toMatchObject({
        value: 'written-meanwhile',
        conflict: false,
      });
      expect((await ask(url(region, 'both-delete'))).status).toBe(404);
      expect((await ask(url(region, 'deleted'))).status).toBe(404);
    }
  });

  it('resolves a conflict in one region for all', async () => {
    const context = await contextAt('eu-central', 'both-write');
    const put = await ask(url('eu-central', 'both-write'), {
      method: 'PUT',
      body: { value: 'resolved' },
      headers: { 'meridian-context': context },
    });
    expect(put.status).toBe(200);
    for (const region of REGIONS) {
      const isResolved = async () => {
        const { body } = await ask(url(region, 'both-write'));
        return body?.value === 'resolved' && body.conflict === false;
      };
      await eventually(isResolved, { what: `the resolution in ${region}` });
    }
  });

  it('serves quorum requests in the majority, and names the missing regions in the minority', () => {
    for (const { minority, majority } of [cutQuorumWrite, cutQuorumRead]) {
      expect(minority.status).toBe(503);
      expect(minority.body).toMatchObject({ code: 'QUORUM_UNAVAILABLE', required: 2, reached: 1 });
      expect(missingRegions(minority)).toEqual(['eu-central', 'us-east']);
      expect(minority.headers.get('content-type')).toContain('application/problem+json');
      expect(majority.status).toBeLessThan(300);
    }
    const receipt = JSON.parse(cutQuorumWrite.majority.headers.get('meridian-receipt') ?? '{}') as Record<
      string,
      unknown
    >;
    expect(receipt).toMatchObject({ region: 'us-east', level: 'quorum', replicasAnswered: 2 });
    expect(receipt.tookMs).toBeGreaterThan(RTT_MS - 2);
  });

  it('serves eventual writes everywhere during the partition, at local latency', () => {
    expect(cutEventual.length).toBe(EVENTUAL_WRITES * REGIONS.length);
    for (const { status, headers } of cutEventual) {
      expect(status).toBe(201);
      const receipt = JSON.parse(headers.get('meridian-receipt') ?? '{}') as Record<string, unknown>;
      expect(receipt).toMatchObject({ level: 'eventual', replicasAsked: 1, replicasAnswered: 1, hops: [] });
      expect(receipt.region).toBe(headers.get('meridian-region'));
    }
  });

  it('lets a session read its own writes in every region', () => {
    expect(sessionReads.faults).toEqual([]);
  });

  it('prints the end and the restart of the killed region', () => {
    const output = demo.process.stdout.join('\n');
    expect(output).toContain(`${KILLED}-1 ended (SIGKILL), restarting in 3 s`);
    expect(output).toMatch(new RegExp(`${KILLED}-1 restarted as process \\d+`));
    // stderr has the warnings of the nodes, such as a lost peer.
    expect(demo.process.stderr).toContainEqual(
      expect.stringMatching(new RegExp(`^us-east-1 │ warn +peer disconnected.*peer=${KILLED}-1`)),
    );
  });

  it('has no lag between regions after the faults', async () => {
    const hasNoLag = async () =>
      (await Promise.all(demo.clients().map((client) => client.health()))).every(({ peers }) =>
        peers.every(({ lagMs }) => (lagMs ?? 0) < 500),
      );
    await eventually(hasNoLag, { what: 'the end of all lag' });
  });
});
