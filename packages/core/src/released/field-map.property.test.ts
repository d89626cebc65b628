import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { storeOf } from '../causality/history.testing.ts';
import { mergeRecords } from '../causality/merge.ts';
import { EMPTY_RECORD, type VersionedRecord } from '../causality/record.ts';
import { updateRecord } from '../causality/update.ts';
import { EMPTY_VECTOR } from '../causality/version-vector.ts';
import type { Sequence } from '../ids.ts';
import { completed } from '../steps.ts';
import { FieldMap } from './field-map.ts';

const at = fc.nat({ max: 2 });
/** `isStale`: the writer has read before the last change of its store, as happens when several nodes use one store. */
const change = fc.record({
  at,
  kind: fc.constantFrom('set', 'delete', 'count'),
  name: fc.constantFrom('a', 'b'),
  isStale: fc.boolean(),
});
const steps = fc.array(fc.oneof(change, fc.record({ from: at, to: at })), { maxLength: 40, size: 'max' });

interface Operation {
  readonly kind: string;
  readonly name: string;
  readonly value: number;
  readonly timeMs: number;
  readonly seen: ReadonlySet<Operation>;
}

/** A record, and all operations that have reached it. */
interface Replica {
  readonly record: VersionedRecord;
  readonly known: ReadonlySet<Operation>;
}

function fieldsOf({ siblings, vector }: VersionedRecord): FieldMap {
  const versions = siblings.map(({ body, dot, timeMs }) => ({
    text: Buffer.from(body ?? []).toString(),
    write: { ...dot, timeMs },
  }));
  return completed(FieldMap.merged(versions, vector));
}

/** The latest of the values that no later change has seen, or the sum of all counts. */
function expected({ known }: Replica, name: string): string | undefined {
  const all = [...known].filter((operation) => operation.name === name);
  if (all[0]?.kind === 'count') return String(all.reduce((sum, { value }) => sum + value, 0));
  const left = all.filter((one) => one.kind === 'set' && !all.some(({ seen }) => seen.has(one)));
  return left.sort((one, other) => other.timeMs - one.timeMs)[0]?.value.toString();
}

describe('the fields of several regions', () => {
  it('keep every change that no later one has seen, and add up all counts', () => {
    const play = (history: typeof steps extends fc.Arbitrary<infer Steps> ? Steps : never): void => {
      const now: Replica[] = [0, 1, 2].map(() => ({ record: EMPTY_RECORD, known: new Set() }));
      const before = [...now];
      history.forEach((step, index) => {
        const to = 'to' in step ? step.to : step.at;
        const here = now[to] as Replica;
        if ('from' in step) {
          const { record, known } = now[step.from] as Replica;
          now[to] = { record: mergeRecords(here.record, record).record, known: new Set([...here.known, ...known]) };
        } else {
          const read = (step.isStale ? before[to] : here) as Replica;
          const name = step.kind === 'count' ? `sum of ${step.name}` : step.name;
          const operation = { kind: step.kind, name, value: index + 1, timeMs: 1_000 * (index + 1), seen: read.known };
          const fields = fieldsOf(read.record);
          if (step.kind === 'set') fields.set(name, String(operation.value));
          else if (step.kind === 'count') fields.count(name, BigInt(operation.value));
          else fields.delete(name);
          const value = {
            body: Buffer.from(completed(fields.text(Infinity)) ?? ''),
            contentType: '',
            expiresAtMs: null,
            session: EMPTY_VECTOR,
          };
          const dot = { store: storeOf(to), sequence: (index + 1) as Sequence };
          const record = updateRecord(here.record, read.record, value, dot, operation.timeMs);
          now[to] = { record, known: new Set([...here.known, operation]) };
        }
        before[to] = here;
        const replica = now[to] as Replica;
        const fields = fieldsOf(replica.record);
        for (const name of ['a', 'b', 'sum of a', 'sum of b'])
          expect(fields.get(name), name).toBe(expected(replica, name));
      });
    };
    fc.assert(fc.property(steps, play), { numRuns: 500 });
  });

  it('are read from the form that stores keep', () => {
    const text =
      '{"values":[["name","Ada",0,4,1000],["city","Kyoto"]],"counts":[["visits","2",0,4,1000],["visits","1"]],"seen":[["us-1.abc",4]]}';
    const fields = completed(FieldMap.merged([{ text, write: undefined }], EMPTY_VECTOR));
    expect(fields.names().map((name) => [name, fields.get(name)])).toEqual([
      ['name', 'Ada'],
      ['city', 'Kyoto'],
      ['visits', '3'],
    ]);
  });
});
