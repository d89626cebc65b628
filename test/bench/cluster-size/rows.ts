import type { Unit } from '../figure.ts';
import type { Costs } from './costs.ts';

/** One kind of cost, as the report, the table and the chart show it. */
export interface Row {
  readonly of: keyof Costs;
  readonly what: string;
  readonly unit: Unit;
  /** The target for up to `TARGET_STORES_MAX` stores: a value, or a multiple of the value in the smallest cluster. */
  readonly target?: { readonly atMost: number } | { readonly timesSmallest: number };
  /** Its name in the chart, if it is there. */
  readonly line?: string;
}

export const TARGET_STORES_MAX = 27;

export const ROWS: readonly Row[] = [
  {
    of: 'rowBytes',
    what: 'stored size of a 100-byte value, after deletes, from a session that paused for 1.5 s',
    unit: 'bytes',
    target: { atMost: 250 },
    line: 'stored bytes per key',
  },
  { of: 'busyRowBytes', what: 'median stored size of a 100-byte value, from a busy session', unit: 'bytes' },
  { of: 'busySlowPercent', what: 'calls of a busy session that take over 20 ms', unit: '%' },
  {
    of: 'tokenCharacters',
    what: 'tokens in one response, for a session that has read from all stores',
    unit: 'characters',
    line: 'token length',
  },
  {
    of: 'loadedPutMessages',
    what: 'traffic per put under load, with heartbeats',
    unit: 'messages',
    target: { atMost: 1.3 },
    line: 'messages per put',
  },
  {
    of: 'loadedPutMicroseconds',
    what: 'CPU time per put under load, on all nodes',
    unit: 'µs',
    target: { timesSmallest: 1.5 },
    line: 'CPU time per put',
  },
  { of: 'promptSyncs', what: 'all disks, within 2 s of a lone put', unit: 'syncs', target: { atMost: 15 } },
  { of: 'allSyncs', what: 'all disks, within 8 s of a lone put', unit: 'syncs', line: 'syncs after a lone put' },
  { of: 'putMessages', what: 'a lone put, to its replicas', unit: 'messages' },
  { of: 'putProgressMessages', what: 'progress reports after a lone put', unit: 'messages' },
  { of: 'strongPutMessages', what: 'a strong put', unit: 'messages' },
  { of: 'strongGetMessages', what: 'a strong get', unit: 'messages' },
  { of: 'transactionMessages', what: 'a transaction on two keys', unit: 'messages' },
  { of: 'listMessages', what: 'a listing of ten keys', unit: 'messages' },
  {
    of: 'digestMegabytes',
    what: 'repair digests of a million keys, with up to three replicas per region',
    unit: 'MB',
    target: { atMost: 3 },
  },
  {
    of: 'joinStallMs',
    what: 'longest stall while a store joins, with 1,000 namespaces',
    unit: 'ms',
    target: { atMost: 100 },
  },
  { of: 'failedReadsPercent', what: 'bounded-staleness reads that fail with one store down', unit: '%' },
  { of: 'unrelatedFailedReadsPercent', what: 'the same, counting only keys that the store does not hold', unit: '%' },
  { of: 'idleMessages', what: 'idle traffic per node and second', unit: 'messages', line: 'idle messages per node' },
  { of: 'idleBytes', what: 'idle traffic per node and second', unit: 'bytes' },
  {
    of: 'leasedIdleRatio',
    what: 'idle bytes with 100 leased namespaces, relative to none',
    unit: 'times',
    target: { atMost: 2 },
  },
  { of: 'series', what: 'metrics of one node', unit: 'series' },
];
