import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type {
  NamespaceId,
  NodeName,
  RecordKey,
  RegionName,
  Sequence,
  StoreId,
  StoreName,
} from '@meridian/core/base/ids';
import { recordKey } from '@meridian/core/base/ids';
import type { Layout } from '@meridian/core/cluster/placement/layout';
import { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import type { Call, CallKind, Result } from '@meridian/core/protocol/calls';
import { PROTOCOL_VERSION } from '@meridian/core/protocol/protocol';
import { encodeMessage, encodeResult } from '@meridian/core/protocol/wire';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { NO_COMPRESSION } from '@meridian/core/record/values/compressed-value.testing';
import { openEmbeddedStore } from '@meridian/server/adapters/leveldb/open-store';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { systemRandom } from '@meridian/server/adapters/system/system-random';
import { xxh3Hashes } from '@meridian/server/adapters/system/xxh3-hashes';
import { StoreComparison } from '@meridian/server/node/repair/compare-stores';
import { handleDigestsCall } from '@meridian/server/node/repair/digest-comparison';
import type { MissingRows } from '@meridian/server/node/repair/missing-rows';
import { Catalog } from '@meridian/server/node/store/catalog/catalog';
import { StoreChunks } from '@meridian/server/node/store/chunks/store-chunks';
import { type NodeContext, newMetrics } from '@meridian/server/node/store/context';
import { HOOKS_OF_LONE_STORE } from '@meridian/server/node/store/hooks.testing';
import { LocalStore } from '@meridian/server/node/store/local-store';
import { fingerprintOf } from '@meridian/server/node/store/rows/fingerprint';
import type { Store } from '@meridian/server/ports/store';
import { Packr } from 'msgpackr';
import { type Figure, figure } from '../figure.ts';
import { median } from '../statistics.ts';
import type { Part } from './part.ts';

const DIFFERENT = 10;
const EQUAL_KILOBYTES_MAX = 100;
/** For each round; more than there are keys. */
const SEQUENCES = 10_000_000;
const WRITTEN_AT_ONCE = 1_000;
const OPTIONS = { requestId: 'bench', level: 'eventual', timeoutMs: 60_000 } as const;
const NAMES = ['us-1', 'eu-1'] as const;
const packr = new Packr({ useRecords: false });

const layout: Layout = {
  version: 1,
  cluster: 'bench',
  regions: NAMES.map((name) => {
    const region = name.slice(0, 2) as RegionName;
    return {
      name: region,
      latitude: 0,
      longitude: 0,
      stores: [{ name: name as string as StoreName, region, capacity: 1 }],
      nodes: [{ name: name as string as NodeName, region, store: name as string as StoreName, http: '-', peer: '-' }],
    };
  }),
};

interface Compared {
  readonly tookMs: number;
  /** Of both stores together. */
  readonly processorMs: number;
  readonly bytes: number;
  readonly repaired: number;
}

/** One store, and what a comparison uses of its node. The other store is called directly. */
class Side {
  readonly store: Store;
  readonly context: NodeContext;
  readonly comparison: StoreComparison;
  other: Side | undefined;
  /** Of the calls of this side, and of their responses. */
  bytesMoved = 0;

  constructor(store: Store, name: string) {
    this.store = store;
    const placement = new PlacementTable(layout, xxh3Hashes.text);
    const catalog = new Catalog(placement, xxh3Hashes, name as StoreName, () => false);
    const shared = { store, catalog, clock: systemClock, clusterClock: systemClock, hashes: xxh3Hashes };
    const peerName = NAMES.find((other) => other !== name);
    const peer = { node: peerName, storeName: peerName, protocol: PROTOCOL_VERSION };
    this.context = {
      ...shared,
      placement,
      self: { node: name, store: name },
      storeChunks: new StoreChunks({ ...shared, storeName: name as StoreName, onCorrupt: () => undefined }),
      localStore: new LocalStore(store, catalog, systemClock, NO_COMPRESSION, HOOKS_OF_LONE_STORE),
      peers: { bestNodeOfStore: () => peer, isLive: () => true },
      calls: { call: (_to: string, _id: string, _timeoutMs: number, call: Call) => this.#call(call) },
      metrics: newMetrics(),
    } as unknown as NodeContext;
    const missingRows = {
      onMissingAtPeer: async (_peer: unknown, toSend: readonly RecordKey[]) => ({ toSend, isConclusive: true }),
      onMissingHere: async () => {},
    };
    this.comparison = new StoreComparison(this.context, undefined as never, missingRows as unknown as MissingRows);
    this.context.storeChunks.start();
  }

  async #call(call: Call): Promise<Result<CallKind>> {
    const response = await (this.other as Side).#respond(call, this.context.self.node);
    const request = encodeMessage({ kind: 'request', id: 0, requestId: '', timeoutMs: 0, call });
    this.bytesMoved += packr.pack(request).length + packr.pack(encodeResult(call.kind, response)).length;
    return response;
  }

  async #respond(call: Call, from: NodeName): Promise<Result<CallKind>> {
    const { localStore } = this.context;
    if (call.kind === 'digests') return handleDigestsCall(this.context, from, call);
    if (call.kind === 'scan') {
      const page = await this.store.scan(call.from, call.to, {
        rowsMax: call.rowsMax,
        bytesMax: call.bytesMax,
      });
      const rows = page.rows.map(({ key, record }) => [key, fingerprintOf(record, xxh3Hashes)] as const);
      return { storeId: this.store.id, rows, isComplete: page.isComplete, isCounted: true, stalenessMs: 0 };
    }
    if (call.kind === 'fetch')
      return Promise.all(call.keys.map(async (key) => [key, (await localStore.readBytes(key))!] as const));
    if (call.kind !== 'merge') throw new Error(`A comparison is not expected to make the call ${call.kind}.`);
    const { changed } = await localStore.merge(call.rows.map(([key, bytes]) => ({ key, bytes })));
    return { storeId: this.store.id, changed: changed.length, conflicts: 0 };
  }

  /** Writes these keys for the first time (`round` 0), or with other values. */
  async write(keys: readonly number[], round: number): Promise<void> {
    const writes = keys.map((at) => ({ key: keyAt(at), record: recordOf(at, round) }));
    await this.store.update(
      writes.map(({ key }) => key),
      () => ({ writes, result: undefined }),
    );
  }

  async compare(): Promise<Compared> {
    const { metrics } = this.context;
    const { bytesMoved } = this;
    const { recordsRepaired } = metrics;
    const before = process.cpuUsage();
    const startedMs = performance.now();
    await this.comparison.compareEventualWith(NAMES.find((name) => name !== this.context.self.store) as never, OPTIONS);
    const { user, system } = process.cpuUsage(before);
    return {
      tookMs: performance.now() - startedMs,
      processorMs: (user + system) / 1_000,
      bytes: this.bytesMoved - bytesMoved,
      repaired: metrics.recordsRepaired - recordsRepaired,
    };
  }
}

function keyAt(at: number): RecordKey {
  return recordKey('default.1' as NamespaceId, `customers/${at * 7_919}`);
}

/** A value of 100 bytes, written by a store that both sides have followed. */
function recordOf(at: number, round: number): Uint8Array {
  const dot = { store: 'ap-1.abcdefghijklmnop' as StoreId, sequence: (round * SEQUENCES + at + 1) as Sequence };
  const value = { body: new Uint8Array(100).fill(at), contentType: 'application/json', expiresAtMs: null };
  const sibling = { dot, timeMs: Date.UTC(2026, 0, 1) + round, session: new Map(), ...value };
  return encodeRecord({ vector: new Map([[dot.store, dot.sequence]]), siblings: [sibling], ledger: [] });
}

/** Two embedded stores with equal records in this process, which call each other directly: no network, no requests. */
export const comparePart: Part = async ({ session, options, say }) => {
  const { comparedKeys, rounds } = options;
  const sides: Side[] = [];
  for (const name of NAMES) {
    const path = join(session.directory, `compared-${name}`);
    sides.push(
      new Side(await openEmbeddedStore({ path, storeName: name as string as StoreName, random: systemRandom }), name),
    );
  }
  const [left, right] = sides as [Side, Side];
  left.other = right;
  right.other = left;
  try {
    say(`writing ${comparedKeys} keys to two stores`);
    for (let from = 0; from < comparedKeys; from += WRITTEN_AT_ONCE) {
      const keys = Array.from({ length: WRITTEN_AT_ONCE }, (_none, at) => from + at);
      await Promise.all(sides.map((side) => side.write(keys, 0)));
    }
    await sleep(1_000);
    const first = await left.compare();
    say(`the first comparison, which counts everything, took ${Math.round(first.processorMs)} ms of processor time`);
    const equal = [];
    const differing = [];
    for (let round = 1; round <= rounds; round++) {
      // Counts what the last round has changed.
      await left.compare();
      equal.push(await left.compare());
      const keys = Array.from({ length: DIFFERENT }, (_none, at) => (at * 99_991 + round * 31) % comparedKeys);
      await right.write(keys, round);
      const found = await left.compare();
      if (found.repaired !== DIFFERENT) throw new Error(`${found.repaired} of ${DIFFERENT} keys were repaired`);
      differing.push(found);
    }
    const keys = comparedKeys.toLocaleString('en');
    return [
      ...detailsOf(keys, 'equal stores', equal, EQUAL_KILOBYTES_MAX),
      ...detailsOf(keys, `${DIFFERENT} of them different`, differing, 1_000),
    ];
  } finally {
    for (const { store } of sides) await store.close();
  }
};

function detailsOf(keys: string, what: string, results: readonly Compared[], kilobytesMax: number): readonly Figure[] {
  const common = { part: 'compare', target: { atMost: 1 } } as const;
  return [
    figure({
      ...common,
      what: `comparing ${keys} keys, ${what}`,
      // Only the time for equal stores has a limit.
      target: kilobytesMax === EQUAL_KILOBYTES_MAX ? common.target : undefined,
      unit: 'ms',
      measured: median(results.map(({ tookMs }) => tookMs)),
      beside: { what: 'the limit', value: 1_000 },
      note: `${Math.round(median(results.map(({ processorMs }) => processorMs)))} ms of processor time`,
    }),
    figure({
      ...common,
      what: `bytes moved for it, ${what}`,
      unit: 'kB',
      measured: median(results.map(({ bytes }) => bytes)) / 1_000,
      beside: { what: 'the limit', value: kilobytesMax },
    }),
  ];
}
