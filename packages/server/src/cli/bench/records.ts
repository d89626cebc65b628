import { randomBytes } from 'node:crypto';
import { hashUint32 } from './distributions.ts';

/** As in YCSB, a record has ten fields of the same length. */
const FIELDS = 10;
/** Field values are slices of a random text of this size, so that records rarely repeat each other and compress no better than YCSB's. */
const TEXT_BYTES = 8 * 1024 * 1024;

/** Hashes the index into the key, so that consecutive records are far apart in key order. */
export function recordKey(record: number): string {
  return `user${hashUint32(record)}`;
}

/** Generates the JSON text of benchmark records, with random content. */
export class RecordGenerator {
  readonly #text = randomBytes((TEXT_BYTES * 3) / 4).toString('base64');
  readonly #fieldBytes: number;

  /** `bytes` is the size of all fields of a record together, without their names. */
  constructor(bytes: number) {
    this.#fieldBytes = Math.round(bytes / FIELDS);
  }

  get bytes(): number {
    return this.#fieldBytes * FIELDS;
  }

  allFieldsJson(): string {
    return `{${Array.from({ length: FIELDS }, (_, field) => this.#field(field)).join(',')}}`;
  }

  oneFieldJson(): string {
    return `{${this.#field(Math.floor(Math.random() * FIELDS))}}`;
  }

  #field(field: number): string {
    const from = Math.floor(Math.random() * (this.#text.length - this.#fieldBytes));
    return `"field${field}":"${this.#text.slice(from, from + this.#fieldBytes)}"`;
  }
}
