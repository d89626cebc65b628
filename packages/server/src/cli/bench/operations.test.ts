import { expect, it } from 'vitest';
import type { BenchRequest } from './connections.ts';
import { OperationRunner } from './operations.ts';
import { RecordGenerator, recordKey } from './records.ts';
import { WORKLOADS, type WorkloadName } from './workloads.ts';

const LOADED = 50;
const records = new RecordGenerator(1_000);

/** The requests of 1,000 operations. Every other insert fails. */
async function requestsOf(name: WorkloadName): Promise<readonly BenchRequest[]> {
  const requests: BenchRequest[] = [];
  let [next, seed] = [LOADED, 1];
  const random = (): number => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed / 2_147_483_647;
  };
  const operations = new OperationRunner(
    {
      workload: WORKLOADS[name],
      namespace: 'n',
      consistency: undefined,
      maxStalenessMs: undefined,
      records,
      preloadedCount: LOADED,
      writesAllFields: false,
      nextRecord: () => next++,
    },
    async (request) => {
      requests.push(request);
      return request.method === 'PUT' && next % 2 === 0 ? { code: 'TIMEOUT', detail: '' } : undefined;
    },
    random,
  );
  for (let done = 0; done < 1_000; done++) await operations.runNext({});
  return requests;
}

it.each([
  ['a', { GET: 500, PATCH: 500 }],
  ['b', { GET: 950, PATCH: 50 }],
  ['c', { GET: 1_000 }],
  ['d', { GET: 950, PUT: 50 }],
  ['e', { scan: 950, PUT: 50 }],
  ['f', { GET: 1_000, PATCH: 500 }],
] as const)('sends the mix of workload %s', async (name, expected) => {
  const sent = Map.groupBy(await requestsOf(name), ({ method, path }) => (path.includes('?start=') ? 'scan' : method));
  expect(new Set(sent.keys())).toEqual(new Set(Object.keys(expected)));
  for (const [kind, count] of Object.entries(expected))
    expect(Math.abs(Number(sent.get(kind as 'GET')?.length) - count), kind).toBeLessThan(2 * Math.sqrt(count));
});

it('reads the inserts that were acknowledged, and no others', async () => {
  const read = new Set((await requestsOf('d')).filter(({ method }) => method === 'GET').map(({ path }) => path));
  const isRead = (insert: number): boolean => read.has(`/namespaces/n/kv/${recordKey(LOADED + insert)}`);
  const inserts = Array.from({ length: 30 }, (_, at) => at).filter(isRead);
  expect(inserts).toEqual(Array.from({ length: 15 }, (_, at) => 2 * at));
});

it('scans 1 to 100 records', async () => {
  const limits = (await requestsOf('e')).flatMap(({ path }) => /limit=(\d+)/.exec(path)?.slice(1).map(Number) ?? []);
  expect([Math.min(...limits), Math.max(...limits)]).toEqual([1, 100]);
});

it('writes ten fields of 100 bytes, and updates one', () => {
  const lengthsOf = (json: string) => Object.values(JSON.parse(json) as object).map((text: string) => text.length);
  expect(lengthsOf(records.allFieldsJson())).toEqual(new Array(10).fill(100));
  expect(lengthsOf(records.oneFieldJson())).toEqual([100]);
});
