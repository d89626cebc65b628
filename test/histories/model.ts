import type { Operation } from './operation.ts';

/** The state of one key. Equal states have equal texts. */
export type State = string;

/**
 * Returns the state after an operation with its known outcome, or `undefined` if this outcome is impossible in this
 * state. For an open operation, the state if it takes effect.
 */
export type Step = (state: State) => State | undefined;

export interface Model {
  readonly name: string;
  readonly initial: State;
  /**
   * `undefined` for an operation that changes nothing and says nothing about the state.
   * @throws Error if the model does not support the operation
   */
  readonly step: (operation: Operation) => Step | undefined;
  /** The values that this operation's outcome depends on. Without this function, outcomes may depend on all values. */
  readonly comparedWith?: (operation: Operation) => readonly State[];
  /** The state for people. */
  readonly show: (state: State) => string;
}

/** Whether an operation with this outcome never changes the state. Writing the same value again does not count. */
export function isObservation({ f, outcome }: Operation): boolean {
  return outcome === 'refused' || f === 'read' || f === 'relaxed-read';
}

/** The key has no value. JSON texts are never empty, so no value has this state. */
const ABSENT: State = '';
/**
 * The key has a value that no operation of the history reads or compares. Not valid JSON, so no value has this state.
 */
const UNSEEN: State = '?';

/** A model, adapted to one history. */
export interface HistoryModel extends Model {
  /** Open operations with the same text have the same effect on every state. */
  readonly effect: (operation: Operation) => string;
  /** Whether another operation reads or compares the written value. */
  readonly isSeen: (operation: Operation) => boolean;
  /** All states that the history can reach. `undefined` if there are infinitely many. */
  readonly states: readonly State[] | undefined;
}

/**
 * Adapts a model to one history. Values that are written but never read or compared become one state. This changes no
 * verdict, and makes the search faster.
 */
export function forHistory(model: Model, operations: readonly Operation[]): HistoryModel {
  const { comparedWith } = model;
  if (!comparedWith)
    return {
      ...model,
      effect: ({ f, input }) => `${f} ${JSON.stringify(input)}`,
      isSeen: () => true,
      states: undefined,
    };
  const compared = new Set(operations.flatMap(comparedWith));
  const blur = (state: State) => (state === ABSENT || compared.has(state) ? state : UNSEEN);
  return {
    ...model,
    step: (operation) => {
      const step = model.step(operation);
      if (!step) return undefined;
      return (state) => {
        const next = step(state);
        return next === undefined ? undefined : blur(next);
      };
    },
    effect: (operation) =>
      `${operation.f} ${comparedWith(operation).join()} ${blur(textOf(valueWrittenBy(operation)))}`,
    isSeen: (operation) => {
      const written = textOf(valueWrittenBy(operation));
      return written !== ABSENT && compared.has(written);
    },
    states: [...new Set([...compared, ABSENT, UNSEEN])],
  };
}

/** The value that the operation writes. `null` for deletes, `undefined` for reads. */
export function valueWrittenBy({ f, input }: Operation): unknown {
  if (f === 'write' || f === 'create') return input;
  if (f === 'cas') return (input as readonly unknown[])[1];
  return f === 'delete' || f === 'cas-delete' ? null : undefined;
}

/** A key with `read`, `write` and `delete`. */
export const registerModel: Model = {
  name: 'register',
  initial: ABSENT,
  step: registerStep,
  comparedWith,
  show: showValue,
};

/**
 * A register with conditions on its value: `cas` [expected, new], `create` new, `cas-delete` expected. Also has
 * `relaxed-read`. If every write has a unique value, this also checks conditions on versions, and `tags.ts` checks that
 * tags match values.
 */
export const casRegisterModel: Model = { ...registerModel, name: 'cas-register', step: casRegisterStep };

/**
 * A register whose version counts all changes, including deletes. `read` returns {value, version}, or `null` without a
 * value. `write`, `create` and `cas` {version, value} return {version}. `delete` and `cas-delete` {version} return
 * `null`.
 */
export const versionedRegisterModel: Model = {
  name: 'versioned-register',
  initial: '0',
  step: versionedStep,
  show: (state) => {
    const { version, value } = versioned(state);
    return `${showValue(value)}, version ${version}`;
  },
};

export const MODELS: readonly Model[] = [registerModel, casRegisterModel, versionedRegisterModel];

function comparedWith({ f, input, output }: Operation): readonly State[] {
  if (f === 'read' || f === 'relaxed-read') return [textOf(output)];
  if (f === 'cas') return [textOf((input as readonly unknown[])[0])];
  return f === 'cas-delete' ? [textOf(input)] : [];
}

function showValue(state: State): string {
  if (state === UNSEEN) return 'a value that nobody read';
  return state === ABSENT ? 'absent' : state.length > 60 ? `${state.slice(0, 57)}...` : state;
}

function textOf(value: unknown): State {
  return value === null || value === undefined ? ABSENT : JSON.stringify(value);
}

function registerStep(operation: Operation): Step | undefined {
  const { f, input, output, outcome } = operation;
  if (outcome === 'failed') return undefined;
  switch (f) {
    case 'read':
      return outcome === 'ok' ? onlyIf(is(textOf(output))) : undefined;
    case 'write':
      return becomes(textOf(input));
    case 'delete':
      if (outcome === 'open') return becomes(ABSENT);
      return outcome === 'ok' ? onlyIf(isPresent, ABSENT) : onlyIf(is(ABSENT));
    default:
      throw new Error(`A register does not support ${f}.`);
  }
}

function casRegisterStep(operation: Operation): Step | undefined {
  const { f, input, output, outcome } = operation;
  if (outcome === 'failed') return undefined;
  const isRejected = outcome === 'refused';
  switch (f) {
    case 'relaxed-read':
      return outcome === 'ok' ? onlyIf(is(textOf(output))) : undefined;
    case 'cas': {
      const [expected, value] = input as readonly [unknown, unknown];
      const condition = is(textOf(expected));
      return isRejected ? onlyIf(not(condition)) : onlyIf(condition, textOf(value));
    }
    case 'create':
      return isRejected ? onlyIf(isPresent) : onlyIf(is(ABSENT), textOf(input));
    case 'cas-delete': {
      const condition = is(textOf(input));
      return isRejected ? onlyIf(not(condition)) : onlyIf(condition, ABSENT);
    }
    default:
      return registerStep(operation);
  }
}

type Condition = (state: State) => boolean;
const is =
  (text: State): Condition =>
  (state) =>
    state === text;
const isPresent: Condition = (state) => state !== ABSENT;
const not =
  (condition: Condition): Condition =>
  (state) =>
    !condition(state);
const becomes =
  (next: State): Step =>
  () =>
    next;

function onlyIf(condition: Condition, next?: State): Step {
  return (state) => (condition(state) ? (next ?? state) : undefined);
}

interface Versioned {
  readonly version: number;
  readonly value: State;
}

function versioned(state: State): Versioned {
  const end = state.indexOf('|');
  if (end === -1) return { version: Number(state), value: ABSENT };
  return { version: Number(state.slice(0, end)), value: state.slice(end + 1) };
}

function stateOf({ version, value }: Versioned): State {
  return value === ABSENT ? String(version) : `${version}|${value}`;
}

/** Every change increments the version, and the response must have the new version, if it has one. */
function change(state: State, value: State, output: unknown): State | undefined {
  const version = versioned(state).version + 1;
  const named = (output as { version?: number } | null)?.version;
  return named === undefined || named === version ? stateOf({ version, value }) : undefined;
}

function versionedStep({ f, input, output, outcome }: Operation): Step | undefined {
  if (outcome === 'failed') return undefined;
  const isRejected = outcome === 'refused';
  const changing =
    (condition: Condition, value: State): Step =>
    (state) => {
      if (isRejected) return condition(state) ? undefined : state;
      return condition(state) ? change(state, value, output) : undefined;
    };
  const holdsValue: Condition = (state) => versioned(state).value !== ABSENT;
  const hasVersion =
    (version: number): Condition =>
    (state) =>
      holdsValue(state) && versioned(state).version === version;
  switch (f) {
    case 'read': {
      if (outcome !== 'ok') return undefined;
      const read = output as { readonly value: unknown; readonly version: number } | null;
      if (read === null) return onlyIf(not(holdsValue));
      return onlyIf(is(stateOf({ version: read.version, value: textOf(read.value) })));
    }
    case 'write':
      return (state) => change(state, textOf(input), output);
    case 'create':
      return changing(not(holdsValue), textOf(input));
    case 'delete':
      return changing(holdsValue, ABSENT);
    case 'cas': {
      const { version, value } = input as { readonly version: number; readonly value: unknown };
      return changing(hasVersion(version), textOf(value));
    }
    case 'cas-delete':
      return changing(hasVersion((input as { readonly version: number }).version), ABSENT);
    default:
      throw new Error(`A versioned register does not support ${f}.`);
  }
}
