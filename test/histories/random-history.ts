import type { Operation, Outcome } from './operation.ts';

/** The random choices for a history. Tests pass their own, so that they can shrink a failing history. */
export interface Choices {
  /** A whole number from 0 to `bound` - 1. */
  below(bound: number): number;
}

export interface Shape {
  readonly operations: number;
  /** The number of different values. `Infinity` gives each write a unique value. */
  readonly values: number;
  /** How far the call and return may be from the moment when the operation takes effect, in operations. */
  readonly reach: number;
  /** One of this many operations never gets a response. */
  readonly openEvery: number;
}

const KINDS = ['read', 'write', 'cas', 'create', 'delete', 'cas-delete'] as const;
type Kind = (typeof KINDS)[number];

/**
 * Generates a linearizable history. Operations first take effect one after the other. Then each gets a call before and
 * a return after that moment. Operations without a response took effect after their call, or not at all.
 */
export function linearizableHistory(choices: Choices, shape: Shape): readonly Operation[] {
  let state: unknown = null;
  let written = 0;
  const newValue = () => (shape.values === Number.POSITIVE_INFINITY ? `v${written++}` : choices.below(shape.values));
  const anyValue = () => {
    const bound = shape.values === Number.POSITIVE_INFINITY ? written + 1 : shape.values;
    return shape.values === Number.POSITIVE_INFINITY ? `v${choices.below(bound)}` : choices.below(bound);
  };
  const operations: Operation[] = [];
  for (let moment = 0; moment < shape.operations; moment++) {
    const kind = KINDS[choices.below(KINDS.length)] as Kind;
    const expected = choices.below(2) === 0 ? state : anyValue();
    const input = inputOf(kind, expected, newValue);
    const after = effectOf(kind, state, input);
    const isOpen = choices.below(shape.openEvery) === 0;
    const happens = !isOpen || choices.below(2) === 0;
    const outcome: Outcome = isOpen ? 'open' : after === undefined ? 'refused' : 'ok';
    operations.push(
      operationAt(moment, { kind, input, output: kind === 'read' ? state : null, outcome }, choices, shape),
    );
    if (happens && after !== undefined) state = after;
  }
  return inCallOrder(operations);
}

/** Sorts operations by their calls, and numbers them as a recorder would. */
export function inCallOrder(operations: readonly Operation[]): readonly Operation[] {
  return [...operations]
    .sort((one, other) => one.calledAt - other.calledAt)
    .map((operation, id) => ({ ...operation, id, process: id }));
}

function inputOf(kind: Kind, expected: unknown, newValue: () => unknown): unknown {
  if (kind === 'write' || kind === 'create') return newValue();
  if (kind === 'cas') return [expected, newValue()];
  return kind === 'cas-delete' ? expected : null;
}

/** Written without the model, because tests check the model with it. `undefined` if the condition does not hold. */
function effectOf(kind: Kind, state: unknown, input: unknown): unknown {
  switch (kind) {
    case 'read':
      return state;
    case 'write':
      return input;
    case 'create':
      return state === null ? input : undefined;
    case 'delete':
      return state === null ? undefined : null;
    case 'cas': {
      const [expected, value] = input as readonly [unknown, unknown];
      return expected === state ? value : undefined;
    }
    case 'cas-delete':
      return input === state ? null : undefined;
  }
}

interface Effect {
  readonly kind: Kind;
  readonly input: unknown;
  readonly output: unknown;
  readonly outcome: Outcome;
}

/** Chooses calls and returns so that no two events have the same position. */
function operationAt(
  moment: number,
  { kind, input, output, outcome }: Effect,
  choices: Choices,
  shape: Shape,
): Operation {
  const GRAIN = 1_000;
  const before = choices.below(shape.reach * GRAIN + 1) / GRAIN;
  const after = choices.below(shape.reach * GRAIN + 1) / GRAIN;
  const tie = moment / (shape.operations * GRAIN * 10);
  const calledAt = moment - before - tie - 0.0001;
  const returnedAt = outcome === 'open' ? Number.POSITIVE_INFINITY : moment + after + tie + 0.0001;
  return {
    id: moment,
    process: moment,
    f: kind,
    key: 'k',
    input,
    output,
    outcome,
    calledAt,
    returnedAt,
    calledMs: calledAt,
    returnedMs: returnedAt,
  };
}
