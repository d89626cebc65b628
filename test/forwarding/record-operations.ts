// Draws the HTTP requests on whole records: imports, restores, the ledger and inspections.

import type { StoreId } from '@meridian/core/base/ids';
import { VERSION_BASE_MAX } from '@meridian/core/consensus/codec/past-codec';
import { encodeRegisterValue } from '@meridian/core/consensus/codec/register-codec';
import type { Dot } from '@meridian/core/record/causality/dot';
import { TIME_MS_MAX } from '@meridian/core/record/causality/hybrid-clock';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import type { Sibling } from '@meridian/core/record/entries/record';
import { LEDGER_ENTRIES_MAX } from '@meridian/core/record/merge/ledger';
import { RECORDS_MAX } from '@meridian/server/http/limits';
import { SIBLINGS_MAX, VECTOR_STORES_MAX } from '@meridian/server/http/request/body-shapes';
import { GENERATION_MAX } from '@meridian/server/http/routes/admin-restore';
import * as values from './boundaries.ts';
import { type Boundaries, times } from './draws.ts';
import { commonHeaders, levelQuery } from './http-options.ts';
import { pathOf, send } from './key-operations.ts';
import { drawKey, type Scope, type StepSource, shareIn } from './scope.ts';
import type { HttpRequest, Late, Step } from './steps.ts';

const SIBLING_COUNTS: Boundaries<number> = {
  within: [0, 1, 1, 2, 3],
  large: [100, 101, SIBLINGS_MAX, SIBLINGS_MAX + 1],
};
const RECORD_COUNTS: Boundaries<number> = { within: [1, 1, 3], large: [RECORDS_MAX, RECORDS_MAX + 1] };
const STORE_COUNTS: Boundaries<number> = { within: [1, 2], large: [VECTOR_STORES_MAX, VECTOR_STORES_MAX + 1] };
const STORE_NAMES: Boundaries<string> = { within: ['elsewhere', 'e'.repeat(121)], beyond: ['e'.repeat(122)] };
const SEQUENCES: Boundaries<number> = { within: [2_000, values.SAFE_MAX], beyond: [0, values.SAFE_MAX + 1] };
const WRITE_TIMES: Boundaries<number> = { within: [0, 1_700_000_000_000, 2 ** 47], beyond: [2 ** 47 + 1] };
const STORED_FIELDS: Boundaries<Pick<Sibling, 'contentType' | 'expiresAtMs'>> = {
  within: [
    { contentType: 'text/'.padEnd(255, 'x'), expiresAtMs: null },
    { contentType: 'text/plain', expiresAtMs: TIME_MS_MAX },
  ],
};
const VERSIONS: Boundaries<number> = { within: [1, VERSION_BASE_MAX], beyond: [VERSION_BASE_MAX + 1] };
/** The highest is left out, because each node does some work for every generation below it. */
const GENERATIONS: Boundaries<number> = { within: [0, 10], beyond: [GENERATION_MAX + 1] };

function post(scope: Scope, path: string, json: object): HttpRequest {
  return { method: 'POST', path, query: levelQuery(scope), headers: commonHeaders(scope), json };
}

/** Values that differ from each other. Only the first may be large. */
function drawValues({ draws }: Scope) {
  return times(draws.from(SIBLING_COUNTS), (at) => ({
    body: Buffer.from(at === 0 ? draws.from(values.TEXTS) : `sibling ${at}`).toString('base64'),
    contentType: at < 2 ? draws.from(values.CONTENT_TYPES) : 'text/plain',
    expiresAtMs: at < 2 ? draws.maybe(0.3, values.EXPIRY_TIMES) : undefined,
  }));
}

/** A version vector of another cluster. */
function drawVector({ draws }: Scope): Readonly<Record<string, number>> {
  const [count, sequence, disk] = [draws.from(STORE_COUNTS), draws.from(SEQUENCES), draws.id(draws.pick([4, 64]))];
  const stores = times(count, (at) => (at === 0 ? `${draws.from(STORE_NAMES)}.${disk}` : `s${at}.${disk.slice(0, 4)}`));
  return Object.fromEntries(stores.map((store) => [store, sequence]));
}

function foreignRecord(scope: Scope, key: string): object {
  const { draws, namespace } = scope;
  const vector = drawVector(scope);
  const [[store, sequence]] = Object.entries(vector) as [[string, number]];
  const timeMs = draws.from(WRITE_TIMES);
  const siblings = drawValues(scope).map(({ expiresAtMs = null, ...value }, at) => ({
    ...value,
    ...{ store, sequence: sequence - at, timeMs, expiresAtMs },
    session: at < 2 && draws.chance(0.3) ? drawVector(scope) : undefined,
  }));
  const ledger = siblings.splice(draws.chance(0.3) ? 1 : siblings.length, LEDGER_ENTRIES_MAX);
  const kept = { hiddenAtMs: timeMs, keepUntilMs: TIME_MS_MAX };
  return { namespace, key, vector, siblings, ledger: ledger.map((one) => ({ ...one, ...kept })) };
}

/** A record in its internal format, whose fields hold more than the JSON form accepts. */
function storedRecord(scope: Scope, key: string): object {
  const { draws, namespace } = scope;
  const dot = { store: `elsewhere.${draws.id(4)}`, sequence: values.SAFE_MAX } as Dot;
  const sibling = { dot, timeMs: 1, body: Buffer.from('1'), session: EMPTY_VECTOR, ...draws.from(STORED_FIELDS) };
  const bytes = encodeRecord({ vector: new Map([[dot.store, dot.sequence]]), siblings: [sibling], ledger: [] });
  const stored = Buffer.from(bytes).toString('base64');
  return { namespace, key, vector: { [dot.store]: dot.sequence }, siblings: [], stored };
}

/** One drawn record, and plain ones up to the drawn number. */
function drawRecords({ draws }: Scope, first: object, plain: (key: string) => object): readonly object[] {
  return times(draws.from(RECORD_COUNTS), (at) => (at === 0 ? first : plain(`further${at}`)));
}

function importForeign(scope: Scope, key: string): Step {
  const [store, sequence] = [`plain.${scope.draws.id(4)}`, 1];
  const siblings = [{ store, sequence, timeMs: 1, body: 'MQ==', contentType: 'application/json', expiresAtMs: null }];
  const plain = (other: string) => ({
    namespace: scope.namespace,
    key: other,
    vector: { [store]: sequence },
    siblings,
  });
  const first = (scope.draws.chance(0.25) ? storedRecord : foreignRecord)(scope, key);
  return send(key, post(scope, '/replicate/', { records: drawRecords(scope, first, plain) }));
}

/** Imports records of another cluster, or one of this cluster under its own key or another. */
const replicate: StepSource = (scope) => {
  const { draws, namespace } = scope;
  const key = drawKey(scope);
  if (draws.chance(0.6)) return [importForeign(scope, key)];
  const source = draws.chance(0.5) ? key : drawKey(scope);
  const records: Late = (seen) =>
    seen.records.filter((one) => 'key' in one && one.key === source).map((one) => ({ ...one, key }));
  return [
    { kind: 'export', key: source, request: { method: 'GET', path: '/replicate/changes', query: { namespace } } },
    send(key, post(scope, '/replicate/', { records })),
  ];
};

function drawPast({ draws }: Scope): string {
  const unwritten = { body: null, contentType: '', expiresAtMs: null, session: EMPTY_VECTOR, requests: [] };
  const past = { ...unwritten, version: draws.from(VERSIONS), writer: 'elsewhere.k3j9' as StoreId, timeMs: 1 };
  return Buffer.from(encodeRegisterValue(past)).toString('base64');
}

function restore(scope: Scope, into: string | Late): Step {
  const { draws } = scope;
  const key = drawKey(scope);
  const first = {
    key,
    values: drawValues(scope),
    past: draws.chance(shareIn(scope, 'strong', 0.5)) ? drawPast(scope) : undefined,
    includes: draws.chance(shareIn(scope, 'eventual', 0.2)) ? drawVector(scope) : undefined,
  };
  const plain = (other: string) => ({ key: other, values: [{ body: 'MQ==', contentType: 'application/json' }] });
  const options = { replace: draws.maybe(0.8, values.FLAGS), repeated: draws.maybe(0.3, values.FLAGS) };
  return send(key, post(scope, '/admin/restore', { into, ...options, records: drawRecords(scope, first, plain) }));
}

/** Restores into a new namespace, which then replaces the live one. */
const prepareRestore: StepSource = (scope) => {
  const { draws, namespace, settings, keys } = scope;
  const former = { formerGeneration: draws.maybe(0.7, GENERATIONS), formerVersionBase: draws.maybe(0.5, VERSIONS) };
  const id: Late = (seen) => seen.id ?? 'unprepared';
  const command = (path: string, json: object) => send(keys.number, { ...post(scope, path, json), query: {} });
  return [
    command(`/admin/restore/${namespace}`, { ...settings, ...former }),
    restore(scope, id),
    command(pathOf(scope, '/restore'), { id, replace: true }),
  ];
};

/** A concurrent value gives the ledger an entry, if the namespace has one. */
const restoreFromLedger: StepSource = (scope) => {
  const key = drawKey(scope);
  const query = { ...levelQuery(scope), key };
  const id: Late = (seen) => seen.id ?? 'unlisted';
  return [
    importForeign(scope, key),
    send(key, { method: 'GET', path: pathOf(scope, '/ledger'), query, headers: commonHeaders(scope) }),
    send(key, post(scope, pathOf(scope, '/ledger/restore'), { key, id })),
  ];
};

const inspectKey: StepSource = (scope) => {
  const key = drawKey(scope);
  return [send(key, { method: 'GET', path: '/admin/inspect', query: { namespace: scope.namespace, key } })];
};

/** By the `operationId` in the OpenAPI description. Some of them call further operations. */
export const RECORD_OPERATIONS: Readonly<Record<string, StepSource>> = {
  replicate,
  restoreRecords: (scope) => [restore(scope, scope.namespace)],
  prepareRestore,
  restoreFromLedger,
  inspectKey,
};
