import assert from 'node:assert/strict';
import { NO_SEQUENCE, type RecordKey, type Sequence } from '@meridian/core/base/ids';
import type { ChangesPage, PageLimits, RowPage, ScanLimits, Store, StoredRow } from '@meridian/server/ports/store';
import { KEYS, Model, recordOf, type Version } from './model.ts';

const MOMENT_NOTE = 'moment';
export const WHOLE: PageLimits = { rowsMax: 10 * KEYS.length, bytesMax: 2 ** 30 };
export const [FIRST, BEYOND] = ['key:', 'key;'] as [RecordKey, RecordKey];

const nameOf = ({ key, sequence }: Version | StoredRow): string => `${key}@${sequence}`;
const bySequence = (one: Version, other: Version): number => one.sequence - other.sequence;

/**
 * Uses a store, and judges each result by one law: it shows exactly what the map held at some moment between the last update that was
 * acknowledged before the call, and the last one that was begun before the result.
 */
export class CheckedStore {
  readonly #store: Store;
  readonly #model: Model;
  acknowledged: number;

  constructor(store: Store, seed: number) {
    this.#store = store;
    this.#model = new Model(seed);
    this.acknowledged = Number(store.metadataEntry(MOMENT_NOTE) ?? 0);
    while (this.#model.latest < this.acknowledged) this.#model.advance();
  }

  async update(): Promise<void> {
    const keys = this.#model.advance();
    const moment = this.#model.latest;
    const recordAt = (key: RecordKey, at: number) => {
      const version = this.#model.get(key, at);
      return version ? recordOf(version) : null;
    };
    const writes = keys.map((key) => ({ key, record: recordAt(key, moment) }));
    const misread = await this.#store.update(keys, (view) => ({
      writes,
      metadataEntries: new Map([[MOMENT_NOTE, String(moment)]]),
      result: keys.find((key, at) => !isSame(view.record(at), recordAt(key, moment - 1))),
    }));
    assert(!misread, `an update was given a wrong row of ${misread}`);
    this.acknowledged = Math.max(this.acknowledged, moment);
  }

  async get(key: RecordKey): Promise<void> {
    const since = this.acknowledged;
    const row = await this.#store.getRow(key);
    this.#judge('a lookup', since, row ? [row] : [], (moment) => [this.#model.get(key, moment) ?? []].flat());
  }

  async scan(from: RecordKey, to: RecordKey, limits: ScanLimits): Promise<RowPage> {
    const since = this.acknowledged;
    const page = await this.#store.scan(from, to, limits);
    this.#judge('a scan', since, page.rows, (moment) => {
      const rows = this.#model.rows(moment).filter(({ key }) => from <= key && key < to);
      return (limits.isReverse ? rows.reverse() : rows).slice(0, page.isComplete ? undefined : page.rows.length || 1);
    });
    return page;
  }

  async changes(after: Sequence, limits: PageLimits): Promise<ChangesPage> {
    const since = this.acknowledged;
    const page = await this.#store.changes(after, limits);
    const isCovered = ({ sequence }: Version) => sequence > after && (page.isComplete || sequence <= page.upTo);
    this.#judge('the index by sequence', since, page.rows, (moment) =>
      this.#model.rows(moment).filter(isCovered).sort(bySequence),
    );
    return page;
  }

  /** Reads everything in every way. No update may run meanwhile. */
  async checkAll(): Promise<void> {
    for (const key of KEYS) await this.get(key);
    const { rows } = await this.scan(FIRST, BEYOND, WHOLE);
    await this.changes(NO_SEQUENCE, WHOLE);
    const dead = await this.#store.deadRows(Number.MAX_SAFE_INTEGER, undefined, WHOLE);
    this.#judge('the index of dead rows', this.acknowledged, dead.rows, (moment) =>
      this.#model
        .rows(moment)
        .filter(({ expiresAtMs }) => expiresAtMs !== null)
        .sort((one, other) => Number(one.expiresAtMs) - Number(other.expiresAtMs) || bySequence(one, other)),
    );
    assert.equal((await this.#store.metrics()).records, rows.length, 'the store miscounts its records');
  }

  #judge(what: string, since: number, rows: readonly StoredRow[], expectedAt: (moment: number) => Version[]): void {
    const shown = rows.map(nameOf);
    for (let moment = since; moment <= this.#model.latest; moment++) {
      const expected = expectedAt(moment);
      if (expected.map(nameOf).join() !== shown.join()) continue;
      const wrong = expected.find((version, at) => !isSame(rows[at]?.record, recordOf(version)));
      assert(!wrong, `${what} has wrong bytes for ${wrong?.key}`);
      return;
    }
    const expected = expectedAt(since).map(nameOf);
    const only = (names: string[], others: string[]) =>
      names
        .filter((name) => !others.includes(name))
        .slice(0, 5)
        .join();
    assert.fail(`${what} shows [${only(shown, expected)}] in place of [${only(expected, shown)}], or another order`);
  }
}

function isSame(found: Uint8Array | undefined, expected: Uint8Array | null): boolean {
  return found && expected ? Buffer.compare(found, expected) === 0 : !found && !expected;
}
