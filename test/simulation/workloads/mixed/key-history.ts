import type { RecordKey } from '@meridian/core/base/ids';
import type { Dot } from '@meridian/core/record/causality/dot';
import { covers, EMPTY_VECTOR, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import { keyIn } from '../../cluster/targets.ts';
import { Exemptions } from '../../exemptions.ts';
import { EPOCH_MS } from '../../ports/virtual-time.ts';
import type { Exemption } from './exemptions.ts';
import type { MixedNamespace } from './namespaces.ts';
import type { KeptContext } from './operation.ts';
import type { WriteEffect } from './oracle/effect.ts';
import { type Fact, standing } from './oracle/facts.ts';
import { shownValues, type Whole } from './oracle/shown.ts';
import { describe, NEVER, type Shown } from './oracle/values.ts';

/** The number of "a key shows what its history says" in docs/internals/testing.md. */
export const SHOWN = 14;

const STORY_LINES = 400;

/** A write that a store has decided. */
export interface KnownWrite extends WriteEffect {
  /** The last of its dots. */
  readonly dot: Dot;
  /** `void`: its commit has failed, and the store has given its sequence to something else. */
  state: 'decided' | 'committed' | 'void';
  /** What its client was told. */
  told: 'nothing' | 'refused' | 'done' | 'done-by-majority';
  /** Only a disk had it that was lost. */
  mayBeLost: boolean;
}

/** All that has happened to one key of an eventual namespace. What a record or a context has seen is what its vector covers. */
export class KeyHistory {
  readonly namespace: MixedNamespace;
  readonly name: string;
  readonly key: RecordKey;
  readonly isLww: boolean;
  readonly writes: KnownWrite[] = [];
  readonly contexts: KeptContext[] = [];
  /** Covers the records of this key that any store has removed. */
  removed: VersionVector = EMPTY_VECTOR;
  readonly exemptions: Exemptions<Exemption>;
  #isJudged = true;
  readonly #story: string[] = [];
  #order = 0;

  constructor(namespace: MixedNamespace, name: string, without?: Exemption) {
    this.exemptions = new Exemptions(without);
    this.namespace = namespace;
    this.name = name;
    this.key = keyIn(namespace, name, 1);
    this.isLww = namespace.conflict === 'lww';
  }

  readonly nextOrder = (): number => ++this.#order;

  /** Off once the oracle cannot know what has happened. The replicas then only have to agree. */
  get isJudged(): boolean {
    return this.#isJudged;
  }

  stopJudging(reason: Exemption, applies: boolean): void {
    if (this.exempt(reason, applies)) this.#isJudged = false;
  }

  /** Returns `applies`. It counts as a use only while the key is judged. */
  exempt(name: Exemption, applies: boolean): boolean {
    return this.#isJudged ? this.exemptions.grants(name, applies) : applies;
  }

  writesIn(vector: VersionVector): readonly KnownWrite[] {
    return this.writes.filter(({ dot, state }) => state !== 'void' && covers(vector, dot));
  }

  factsIn(vector: VersionVector): readonly Fact[] {
    return standing(this.writesIn(vector));
  }

  shownIn(vector: VersionVector, nowMs: number): readonly Whole[] {
    return shownValues(this.factsIn(vector), nowMs, this.isLww);
  }

  tell(nowMs: number, line: string): void {
    this.#story.push(`${nowMs - EPOCH_MS} ${line}`);
  }

  broken(invariant: number, detail: string): InvariantBroken {
    return new InvariantBroken(
      invariant,
      `${this.namespace.name}/${this.name} ${detail}`,
      this.#story.slice(-STORY_LINES),
    );
  }
}

export function describeShown(values: readonly Shown[]): string {
  const lines = values.map(
    ({ value, endMs }) => `${describe(value)}${endMs === NEVER ? '' : ` until ${endMs - EPOCH_MS}`}`,
  );
  const conflicts = values[0]?.conflicts ?? [];
  return `[${lines.join(' | ')}]${conflicts.length > 0 ? ` with conflicts in ${conflicts.join(', ')}` : ''}`;
}

export function describeVector(vector: VersionVector): string {
  return `<${[...vector].map(([store, sequence]) => `${store}:${sequence}`).join(' ')}>`;
}
