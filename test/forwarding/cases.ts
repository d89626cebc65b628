import { TTL_SECONDS_MAX } from '@meridian/core/cluster/placement/namespace';
import { FIRST_VALUES, FLAGS, KEY_FORMS } from './boundaries.ts';
import { type Boundaries, Draws, times } from './draws.ts';
import { KEY_OPERATIONS, pathOf, send } from './key-operations.ts';
import { RECORD_OPERATIONS } from './record-operations.ts';
import { REDIS_COMMANDS } from './redis-commands.ts';
import { HOLDINGS, type Scope } from './scope.ts';
import type { Step } from './steps.ts';

/** Namespaces keep their replicas in `us`. With three, one node there still holds nothing of a key. */
export const REGIONS = { us: 4, eu: 1 };

/** Which node gets the requests, in place of the key's first replica. */
export type Entry = 'another replica' | 'a node without the key' | 'a node in another region';

/** Some steps in a namespace of their own. */
export interface Case {
  readonly namespace: string;
  readonly settings: Scope['settings'];
  readonly entry: Entry;
  readonly keys: readonly string[];
  readonly steps: readonly Step[];
}

const SHAPES = (
  [
    [1, 'a node without the key'],
    [1, 'a node in another region'],
    [3, 'a node without the key'],
    [3, 'another replica'],
    [3, 'a node in another region'],
  ] as const
).flatMap(([replicas, entry]) => (['eventual', 'strong'] as const).map((mode) => ({ mode, replicas, entry })));
const PARTITIONS: Boundaries<string> = { within: ['namespace', 'namespace', 'tag'] };
const CONFLICTS: Boundaries<string> = { within: ['siblings', 'lww'] };
const LOCAL_READS: Boundaries<string> = { within: ['all', 'home'] };
const DEFAULT_TTLS: Boundaries<number> = { within: [7_200, TTL_SECONDS_MAX] };
/** The bytes of a quota beyond the names of the keys. The first writes exceed the lower one, and only large values the other. */
const QUOTA_ROOMS: Boundaries<number> = { within: [150, 150, 1_000_000] };

const WRITES = ['putValueInNamespace', 'patchValueInNamespace', 'batchInNamespace', 'transactionInNamespace'];
/** The writes with many options come three times. */
const HTTP_SOURCES = Object.entries({ ...KEY_OPERATIONS, ...RECORD_OPERATIONS }).flatMap(([name, source]) =>
  times(WRITES.includes(name) ? 3 : 1, () => source),
);
const REDIS_SOURCES = Object.values(REDIS_COMMANDS);
/** Per case and front end. */
const OPERATIONS = 5;

function drawScope(draws: Draws, number: number): Scope & Pick<Case, 'entry'> {
  const { mode, replicas, entry } = draws.deal(SHAPES);
  const form = draws.from(KEY_FORMS);
  const keys = Object.fromEntries(HOLDINGS.map((holding) => [holding, form(holding)])) as Scope['keys'];
  const quotaRoom = draws.maybe(0.2, QUOTA_ROOMS);
  const settings = {
    mode,
    placement: { us: replicas },
    partitionBy: draws.from(PARTITIONS),
    conflict: mode === 'eventual' ? draws.from(CONFLICTS) : undefined,
    defaultTtl: draws.maybe(0.3, DEFAULT_TTLS),
    quotaBytes: quotaRoom && quotaRoom + 5 * keys.number.length,
    localReads: mode === 'strong' ? draws.maybe(0.3, LOCAL_READS) : undefined,
    atomicOnly: draws.maybe(0.3, FLAGS),
  };
  const namespace = `case-${number}-`.padEnd(draws.pick([0, 63]), 'n');
  return { draws, namespace, settings, isStrong: mode === 'strong', keys, entry };
}

function firstWrites(scope: Scope): Step {
  const { keys } = scope;
  const operations = HOLDINGS.flatMap((holding) =>
    FIRST_VALUES[holding] ? { op: 'put', key: keys[holding], ...FIRST_VALUES[holding] } : [],
  );
  return send(keys.number, { method: 'POST', path: pathOf(scope, '/kv/batch'), json: { operations } });
}

/** The same seed gives the same cases. */
export function drawCases(seed: number, count: number, withLarge: boolean): readonly Case[] {
  const draws = new Draws(seed, withLarge);
  return times(count, (number) => {
    const scope = drawScope(draws, number);
    const sources = [HTTP_SOURCES, REDIS_SOURCES].flatMap((all) => times(OPERATIONS, () => draws.deal(all)));
    const steps = [firstWrites(scope), ...draws.shuffled(sources).flatMap((source) => source(scope))];
    const { namespace, settings, entry, keys } = scope;
    return { namespace, settings, entry, keys: Object.values(keys), steps };
  });
}
