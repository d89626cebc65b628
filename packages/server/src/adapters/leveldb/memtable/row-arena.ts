import type { RecordKey, Sequence } from '@meridian/core/base/ids';
import { invariant } from '@meridian/core/base/invariant';
import { codeUnitAt, hashOfKey, keyHashSeed } from '@meridian/core/base/key-map';

/** Blocks are small, because a record that was read is a view that keeps its whole block in memory. */
const BLOCK_BITS = 15;
const BLOCK_BYTES = 2 ** BLOCK_BITS;
/** A longer row gets a block of its own, so that at most this much of a shared block stays empty. */
const SHARING_BYTES_MAX = BLOCK_BYTES / 4;
/** An address has 31 bits. That is room for at least 512 MiB of rows, several times what a memtable may hold. */
const BLOCKS_MAX = 2 ** (31 - BLOCK_BITS);
/** The layout of a row: its sequence, its key's number, two lengths, the key in UTF-16, and the record. */
const [SEQUENCE_AT, NUMBER_AT, RECORD_LENGTH_AT, KEY_LENGTH_AT, KEY_AT] = [0, 8, 12, 16, 18];
/** The record length of a row that removes its key. */
const REMOVED = -1;
export const NO_ROW = 0;

interface Block {
  readonly buffer: ArrayBuffer;
  readonly bytes: Uint8Array;
  readonly view: DataView;
}

function createBlock(length: number): Block {
  const buffer = new ArrayBuffer(length);
  return { buffer, bytes: new Uint8Array(buffer), view: new DataView(buffer) };
}

/**
 * Stores a memtable's rows as bytes outside the JavaScript heap, with a hash table that maps each key to its latest
 * row. The garbage collector thus never moves a row, and a read touches two places in memory. Rows are append-only and
 * immutable. A `row` below is an address: the block's index in the high bits, and the offset in the low `BLOCK_BITS`.
 */
export class RowArena {
  /** The first block is empty, so that no row has the address `NO_ROW`. */
  readonly #blocks = [createBlock(0)];
  /** The address of the block that takes the next short row, and how much of it is used. */
  #sharedBlockAddress = 0;
  #sharedBlockBytesUsed = BLOCK_BYTES;
  readonly #seed = keyHashSeed();
  /** Pairs of a hash and an address, with linear probing. At most half of the slots are occupied. */
  #table = new Int32Array(1_024);
  #keyCount = 0;

  /** The latest row of a key, or `NO_ROW`. */
  find(key: RecordKey): number {
    return this.#table[this.#slotOf(key, hashOfKey(key, this.#seed)) + 1] as number;
  }

  /** Adds a row and returns its address. A row without a record is a removal. Keys are numbered in order of first appearance. */
  add(key: RecordKey, sequence: Sequence, record: Uint8Array | undefined): number {
    const { length } = key;
    const hash = hashOfKey(key, this.#seed);
    const slot = this.#slotOf(key, hash);
    const previousRow = this.#table[slot + 1] as number;
    const row = this.#allocate(KEY_AT + 2 * length + (record?.length ?? 0));
    const { view, bytes } = this.#blockOf(row);
    const at = offsetOf(row);
    view.setFloat64(at + SEQUENCE_AT, sequence, true);
    view.setInt32(at + NUMBER_AT, previousRow === NO_ROW ? this.#keyCount++ : this.keyNumber(previousRow), true);
    view.setInt32(at + RECORD_LENGTH_AT, record?.length ?? REMOVED, true);
    view.setUint16(at + KEY_LENGTH_AT, length, true);
    for (let unit = 0; unit < length; unit++) view.setUint16(at + KEY_AT + 2 * unit, codeUnitAt(key, unit), true);
    if (record) bytes.set(record, at + KEY_AT + 2 * length);
    this.#table[slot] = hash;
    this.#table[slot + 1] = row;
    if (4 * this.#keyCount > this.#table.length) this.#grow();
    return row;
  }

  sequence(row: number): Sequence {
    return this.#viewOf(row).getFloat64(offsetOf(row) + SEQUENCE_AT, true) as Sequence;
  }

  keyNumber(row: number): number {
    return this.#viewOf(row).getInt32(offsetOf(row) + NUMBER_AT, true);
  }

  /** `undefined` for a removal. */
  recordLength(row: number): number | undefined {
    const length = this.#viewOf(row).getInt32(offsetOf(row) + RECORD_LENGTH_AT, true);
    return length === REMOVED ? undefined : length;
  }

  record(row: number): Uint8Array | undefined {
    const length = this.recordLength(row);
    if (length === undefined) return undefined;
    const from = offsetOf(row) + KEY_AT + 2 * this.#viewOf(row).getUint16(offsetOf(row) + KEY_LENGTH_AT, true);
    return new Uint8Array(this.#blockOf(row).buffer, from, length);
  }

  #blockOf(row: number): Block {
    return this.#blocks[row >>> BLOCK_BITS] as Block;
  }

  #viewOf(row: number): DataView {
    return this.#blockOf(row).view;
  }

  #allocate(bytes: number): number {
    if (bytes > SHARING_BYTES_MAX) return this.#addBlock(bytes);
    if (this.#sharedBlockBytesUsed + bytes > BLOCK_BYTES) {
      this.#sharedBlockAddress = this.#addBlock(BLOCK_BYTES);
      this.#sharedBlockBytesUsed = 0;
    }
    this.#sharedBlockBytesUsed += bytes;
    return this.#sharedBlockAddress + this.#sharedBlockBytesUsed - bytes;
  }

  /** Returns the address of the block's first byte. */
  #addBlock(length: number): number {
    invariant(this.#blocks.length < BLOCKS_MAX, 'a memtable is flushed long before its addresses run out');
    return (this.#blocks.push(createBlock(length)) - 1) << BLOCK_BITS;
  }

  /** Returns the index in `#table` of the key's pair, or of the empty pair where the key would be inserted. */
  #slotOf(key: RecordKey, hash: number): number {
    const table = this.#table;
    for (let slot = hash << 1; ; slot += 2) {
      slot &= table.length - 1;
      const row = table[slot + 1] as number;
      if (row === NO_ROW || (table[slot] === hash && this.#hasKey(row, key))) return slot;
    }
  }

  #hasKey(row: number, key: RecordKey): boolean {
    const view = this.#viewOf(row);
    const at = offsetOf(row);
    const { length } = key;
    if (view.getUint16(at + KEY_LENGTH_AT, true) !== length) return false;
    for (let unit = 0; unit < length; unit++)
      if (view.getUint16(at + KEY_AT + 2 * unit, true) !== codeUnitAt(key, unit)) return false;
    return true;
  }

  #grow(): void {
    const oldTable = this.#table;
    const table = new Int32Array(2 * oldTable.length);
    for (let from = 0; from < oldTable.length; from += 2) {
      if (oldTable[from + 1] === NO_ROW) continue;
      let slot = ((oldTable[from] as number) << 1) & (table.length - 1);
      while (table[slot + 1] !== NO_ROW) slot = (slot + 2) & (table.length - 1);
      table[slot] = oldTable[from] as number;
      table[slot + 1] = oldTable[from + 1] as number;
    }
    this.#table = table;
  }
}

function offsetOf(row: number): number {
  return row & (BLOCK_BYTES - 1);
}
