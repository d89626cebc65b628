import type { Level } from '@meridian/client/api/types';
import { keysPath } from '@meridian/client/arguments/paths';
import type { BenchFailure, BenchRequest, SimulatedUser } from './connections.ts';
import { chooseRecentRecord, chooseZipfianRecord } from './distributions.ts';
import { type RecordGenerator, recordKey } from './records.ts';
import { chooseOperationKind, type OperationKind, SCAN_RECORDS_MAX, type Workload } from './workloads.ts';

export interface OperationOptions {
  readonly workload: Workload;
  readonly namespace: string;
  readonly consistency: Level | undefined;
  readonly maxStalenessMs: number | undefined;
  readonly records: RecordGenerator;
  /** How many records exist before the run. */
  readonly preloadedCount: number;
  readonly writesAllFields: boolean;
  /** Returns the index of a new record. All endpoints share the counter, so that no two inserts write the same record. */
  readonly nextRecord: () => number;
}

export interface BenchOutcome {
  readonly kind: OperationKind;
  readonly failure: BenchFailure | undefined;
}

type Send = (request: BenchRequest, user: SimulatedUser) => Promise<BenchFailure | undefined>;

/**
 * Runs the operations of a workload against one endpoint. Like a YCSB client, it reads only the preloaded records and its own acknowledged
 * inserts, because inserts from other regions may not have been replicated yet.
 */
export class OperationRunner {
  readonly #options: OperationOptions;
  readonly #send: Send;
  readonly #random: () => number;
  readonly #keysPath: string;
  readonly #readQuery: string;
  readonly #writeQuery: string;
  readonly #inserted: number[] = [];

  constructor(options: OperationOptions, send: Send, random = Math.random) {
    const { namespace, consistency, maxStalenessMs } = options;
    this.#options = options;
    this.#send = send;
    this.#random = random;
    this.#keysPath = keysPath(namespace);
    const level = consistency === undefined ? [] : [`consistency=${consistency}`];
    const staleness = maxStalenessMs === undefined ? [] : [`max-staleness=${maxStalenessMs}ms`];
    this.#writeQuery = queryOf(level);
    this.#readQuery = queryOf([...level, ...staleness]);
  }

  /** Chooses an operation and runs it. Never rejects. */
  async runNext(user: SimulatedUser): Promise<BenchOutcome> {
    const kind = chooseOperationKind(this.#options.workload, this.#random());
    return { kind, failure: await this.#do(kind, user) };
  }

  async #do(kind: OperationKind, user: SimulatedUser): Promise<BenchFailure | undefined> {
    if (kind === 'insert') return this.#insert(user);
    const key = recordKey(this.#chosenRecord());
    if (kind === 'scan') return this.#send(this.#scan(key), user);
    if (kind === 'update') return this.#send(this.#update(key), user);
    const failure = await this.#send({ method: 'GET', path: `${this.#keysPath}${key}${this.#readQuery}` }, user);
    return kind === 'read' || failure ? failure : this.#send(this.#update(key), user);
  }

  #chosenRecord(): number {
    const { workload, preloadedCount } = this.#options;
    if (workload.distribution === 'zipfian') return chooseZipfianRecord(preloadedCount, this.#random());
    const at = chooseRecentRecord(preloadedCount + this.#inserted.length, this.#random());
    return at < preloadedCount ? at : (this.#inserted[at - preloadedCount] as number);
  }

  async #insert(user: SimulatedUser): Promise<BenchFailure | undefined> {
    const record = this.#options.nextRecord();
    const failure = await this.#send(this.#put(recordKey(record)), user);
    if (!failure) this.#inserted.push(record);
    return failure;
  }

  #scan(key: string): BenchRequest {
    const limit = 1 + Math.floor(this.#random() * SCAN_RECORDS_MAX);
    return { method: 'GET', path: `${this.#keysPath}?start=${key}&limit=${limit}${this.#readQuery.replace('?', '&')}` };
  }

  #update(key: string): BenchRequest {
    if (this.#options.writesAllFields) return this.#put(key);
    const body = `{"merge":${this.#options.records.oneFieldJson()}}`;
    return { method: 'PATCH', path: `${this.#keysPath}${key}${this.#writeQuery}`, body };
  }

  #put(key: string): BenchRequest {
    const body = `{"value":${this.#options.records.allFieldsJson()}}`;
    return { method: 'PUT', path: `${this.#keysPath}${key}${this.#writeQuery}`, body };
  }
}

function queryOf(parameters: readonly string[]): string {
  return parameters.length === 0 ? '' : `?${parameters.join('&')}`;
}
