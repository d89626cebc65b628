import type { RecordKey } from '@meridian/core/base/ids';
import { descends, EMPTY_VECTOR, join, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import type { Oracle } from './oracle.ts';

/** What a session must see in all later reads, by key. */
export type MustSee = ReadonlyMap<RecordKey, VersionVector>;

/** A record as a session has read it. */
interface SeenRecord {
  readonly vector: VersionVector;
  readonly bodies: readonly string[];
  /** For each value, what its writer's session had seen. */
  readonly writers: readonly MustSee[];
}

const REJECTIONS_MAX = 5;

/** Checks the four session guarantees for one client (invariant 5). */
export class SessionChecks {
  readonly name: string;
  token: string | undefined;
  #mustSee = new Map<RecordKey, VersionVector>();
  #rejections = 0;
  readonly #oracle: Oracle;

  constructor(name: string, oracle: Oracle) {
    this.name = name;
    this.#oracle = oracle;
  }

  /** After several rejections the client drops its token, which may name writes that were lost with a disk. */
  rejected(): void {
    this.#rejections += 1;
    if (this.#rejections < REJECTIONS_MAX) return;
    this.#rejections = 0;
    this.token = undefined;
    this.#mustSee = new Map();
  }

  snapshot(): MustSee {
    return new Map(this.#mustSee);
  }

  #add(key: RecordKey, vector: VersionVector): void {
    this.#mustSee.set(key, join(this.#mustSee.get(key) ?? EMPTY_VECTOR, vector));
  }

  wrote(key: RecordKey, vector: VersionVector): void {
    this.#add(key, vector);
  }

  /** A register's value carries what its writer had seen of other keys. */
  readRegister(writer: MustSee): void {
    for (const [other, seen] of writer) this.#add(other, seen);
  }

  /** What the session must see of a key. Writes of lost stores may be lost, and so may those that only a retired store had. */
  wanted(key: RecordKey): VersionVector {
    const seen = this.#oracle.retired.survivingOf(key, this.#mustSee.get(key) ?? EMPTY_VECTOR);
    return new Map([...seen].filter(([store]) => !this.#oracle.lostStores.has(store)));
  }

  read(key: RecordKey, { vector, bodies, writers }: SeenRecord, where: string): void {
    const wanted = this.wanted(key);
    if (!descends(vector, wanted) && !this.#oracle.lacksOnlyRemoved(key, wanted, vector, bodies)) {
      throw new InvariantBroken(
        5,
        `session ${this.name} read ${key} at ${where} and saw ${show(vector)}; it had seen ${show(wanted)} before`,
      );
    }
    this.#add(key, vector);
    for (const writer of writers) for (const [other, seen] of writer) this.#add(other, seen);
  }
}

function show(vector: VersionVector): string {
  return [...vector].map(([store, sequence]) => `${store}:${sequence}`).join(' ') || 'nothing';
}
