import type { Model } from '../../../histories/model.ts';

/** The output of a call whose condition did not hold. */
export const REJECTED = 'rejected';

type Value = number | null;
/** The output of an operation, and the value that it leaves. */
type Effect = (value: Value, input: never) => readonly [unknown, Value];

const EFFECTS = {
  read: (value) => [value, value],
  write: (value, next: number) => [value === null ? 'created' : 'replaced', next],
  create: (value, next: number) => (value === null ? ['created', next] : [REJECTED, value]),
  cas: (value, [expected, next]: readonly [number, number]) =>
    value === expected ? ['replaced', next] : [REJECTED, value],
  delete: (value) => [value !== null, null],
  touch: (value) => [value !== null, value],
  add: (value, by: number) => [(value ?? 0) + by, (value ?? 0) + by],
  take: (value, by: number) => (value === null || value < by ? [REJECTED, value] : [value - by, value - by]),
} satisfies Record<string, Effect>;

export type NumberOperation = keyof typeof EFFECTS;

/** A key that holds a number. Each operation says something about the value that it has found. */
export const numberModel: Model = {
  name: 'number',
  initial: 'null',
  step: ({ f, input, output, outcome }) => {
    if (outcome !== 'ok' && outcome !== 'open') return undefined;
    // The condition is on the version, which a `touch` changes without changing the value.
    if (f === 'cas' && output === REJECTED) return undefined;
    const effect: Effect = EFFECTS[f as NumberOperation];
    return (state) => {
      const [expected, next] = effect(JSON.parse(state) as Value, input as never);
      return outcome === 'open' || expected === output ? JSON.stringify(next) : undefined;
    };
  },
  show: (state) => (state === 'null' ? 'absent' : state),
};
