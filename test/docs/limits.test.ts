import { readFileSync } from 'node:fs';
import { JSON_DEPTH_MAX } from '@meridian/core/base/json/scanner';
import * as request from '@meridian/core/base/request-limits';
import { RESULT_KEEP_MS } from '@meridian/core/base/write-id';
import { REPLICAS_PER_REGION_MAX } from '@meridian/core/cluster/placement/layout';
import { TTL_SECONDS_MAX } from '@meridian/core/cluster/placement/namespace';
import { PARTITIONS } from '@meridian/core/cluster/placement/partition';
import { REQUEST_KEEP_MS, REQUESTS_MAX } from '@meridian/core/consensus/paxos/applied-requests';
import { RESULTS_MAX, RESULTS_WITHOUT_TICKET_MAX } from '@meridian/core/consensus/paxos/client-writes';
import { RESTORED_REQUESTS_MAX } from '@meridian/core/consensus/paxos/restored-requests';
import {
  IDEMPOTENCY_RECORD_BYTES_MAX,
  READ_VALUES_KEPT_BYTES_MAX,
} from '@meridian/core/consensus/transactions/evaluate';
import * as transaction from '@meridian/core/consensus/transactions/transaction';
import { PLAN_PATHS_LENGTH_MAX } from '@meridian/core/record/edits/field-plan';
import { FIELD_ENTRIES_MAX } from '@meridian/core/record/legacy/field-map';
import * as ledger from '@meridian/core/record/merge/ledger';
import { SIBLINGS_MAX } from '@meridian/core/record/merge/update';
import { AMOUNT_DIGITS_MAX, AMOUNT_PLACES } from '@meridian/core/record/values/amount';
import { MERGE_BYTES_MAX, PATCH_FIELDS_MAX } from '@meridian/core/record/values/merge-json';
import { CONTEXT_TALLIES_MAX } from '@meridian/core/record/view/contexts';
import { CONFLICTS_LISTED_MAX } from '@meridian/core/record/view/object-versions';
import { CHANGES_BYTES_MAX, SCANNED_BYTES_MAX } from '@meridian/core/record/write/edit-record';
import { STALE_KEYS_LIFETIME_MS } from '@meridian/server/adapters/jwt/issuer-keys';
import { LONG_THREADS_MAX, SPARE_THREADS } from '@meridian/server/adapters/lua/long-runs';
import { SCRIPT_HEAP_BYTES } from '@meridian/server/adapters/lua/lua-module';
import { TCP_LIMITS } from '@meridian/server/adapters/tcp/limits';
import * as http from '@meridian/server/http/limits';
import { RECENT_WRITES_MIN } from '@meridian/server/node/kv/recent-writes';
import * as node from '@meridian/server/node/runtime/limits';
import { STEP_BYTES_MAX } from '@meridian/server/node/service/several-keys';
import { COMPRESSION_BYTES_MIN } from '@meridian/server/node/store/writes/value-compressor';
import { CHANGES_QUEUED_PER_KEY_MAX } from '@meridian/server/node/strong/registers/proposing/key-queues';
import { TRANSACTIONS_WAITING_MAX } from '@meridian/server/node/strong/transactions/transaction-queue';
import { HISTORY_EVENTS_MAX, HISTORY_PERIODS_MAX } from '@meridian/server/observability/history/history';
import { KEY_DISCOVERY_RETRIES_MAX } from '@meridian/server/redis/execution/atomic-batch';
import { RESP_LIMITS } from '@meridian/server/redis/limits';
import { describe, expect, it } from 'vitest';

const page = readFileSync(new URL('../../docs/reference/limits.md', import.meta.url), 'utf8');
const rows = [...page.matchAll(/^\| .+ \| (.+) \| `([\w.]+)` \|$/gm)].map(([, limit = '', name = '']) => ({
  limit,
  name,
}));

const KIB = 1024;
const MIB = 1024 * KIB;

/** Numbers under their names, those of `HTTP_LIMITS` and the like as `HTTP_LIMITS.valueBytesMax`. */
function numbersIn(constants: Readonly<Record<string, unknown>>, prefix = ''): readonly (readonly [string, number])[] {
  return Object.entries(constants).flatMap(([name, value]) => {
    if (typeof value === 'number') return [[`${prefix}${name}`, value] as const];
    if (typeof value !== 'object' || value === null) return [];
    return numbersIn(value as Readonly<Record<string, unknown>>, `${prefix}${name}.`);
  });
}

/** The sizes of caches, pages and messages between nodes, and an internal delay, which only the source explains. */
const INTERNAL = [
  'CACHE_LIMITS.ballotsMax',
  'CACHE_LIMITS.sessionsMax',
  'CACHE_LIMITS.signedReadsMax',
  'CACHE_LIMITS.statusesMax',
  'CACHE_LIMITS.streamBaseBytesMax',
  'CHOSEN_VALUE_DELAY_MS_MAX',
  'COUNTED_CLIENTS_MAX',
  'LINK_LIMITS.urgentBytesMax',
  'REPORTED_CLIENTS_MAX',
  'REPORTED_NAMESPACES_MAX',
  'STREAM_LIMITS.batchBytesMax',
  'STREAM_LIMITS.batchRowsMax',
  'STREAM_LIMITS.windowBytesMax',
  'WATCH_LIMITS.batchBytesMax',
  'WATCH_LIMITS.pageBytesMax',
  'WATCH_LIMITS.pageRowsMax',
  'WATCH_LIMITS.partialExpiriesMax',
  'WATCH_LIMITS.readersMax',
];

/** All other bounds of these modules must be on the page. */
const bounds = numbersIn({ RESP_LIMITS, ...request, ...http, ...node });
const constants = new Map([
  ...bounds,
  ...numbersIn({
    ...ledger,
    ...transaction,
    IDEMPOTENCY_RECORD_BYTES_MAX,
    READ_VALUES_KEPT_BYTES_MAX,
    RESTORED_REQUESTS_MAX,
    TRANSACTIONS_WAITING_MAX,
    AMOUNT_DIGITS_MAX,
    AMOUNT_PLACES,
    CONFLICTS_LISTED_MAX,
    CONTEXT_TALLIES_MAX,
    FIELD_ENTRIES_MAX,
    HISTORY_EVENTS_MAX,
    HISTORY_PERIODS_MAX,
    JSON_DEPTH_MAX,
    STALE_KEYS_LIFETIME_MS,
    LONG_THREADS_MAX,
    SCRIPT_HEAP_BYTES,
    STEP_BYTES_MAX,
    KEY_DISCOVERY_RETRIES_MAX,
    SPARE_THREADS,
    MERGE_BYTES_MAX,
    CHANGES_BYTES_MAX,
    SCANNED_BYTES_MAX,
    COMPRESSION_BYTES_MIN,
    PARTITIONS,
    TTL_SECONDS_MAX,
    PATCH_FIELDS_MAX,
    PLAN_PATHS_LENGTH_MAX,
    REPLICAS_PER_REGION_MAX,
    REQUEST_KEEP_MS,
    REQUESTS_MAX,
    RECENT_WRITES_MIN,
    RESULT_KEEP_MS,
    RESULTS_MAX,
    RESULTS_WITHOUT_TICKET_MAX,
    SIBLINGS_MAX,
    TCP_LIMITS,
    CHANGES_QUEUED_PER_KEY_MAX,
  }),
]);

/** In the unit that the constant's name tells. */
function limitOf(name: string): string | undefined {
  const value = constants.get(name);
  if (value === undefined) return undefined;
  const text = (count: number, unit: string): string => `${count.toLocaleString('en-US')}${unit}`;
  if (/bytes/i.test(name)) return value % MIB === 0 ? text(value / MIB, ' MiB') : text(value / KIB, ' KiB');
  if (/seconds/i.test(name)) return text(value / 86_400, ' days');
  if (!/ms(_|max|$)/i.test(name)) return text(value, '');
  if (value % 3_600_000 === 0) return text(value / 3_600_000, ' h');
  return value % 1000 === 0 ? text(value / 1000, ' s') : text(value, ' ms');
}

describe('docs/reference/limits.md', () => {
  it('has the values of the constants', () => {
    expect(rows.length).toBeGreaterThan(40);
    expect(rows).toEqual(rows.map(({ name }) => ({ limit: limitOf(name), name })));
  });

  it('has a row for every bound that a client can meet', () => {
    const names = bounds.map(([name]) => name).filter((name) => /(_MAX|Max)$/.test(name));
    expect(names.length).toBeGreaterThan(20);
    expect(names.filter((name) => !rows.some((row) => row.name === name)).toSorted()).toEqual(INTERNAL);
  });
});
