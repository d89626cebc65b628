// Lets long computations pause between steps, so that they do not block the event loop.

/** A long computation as a generator. It yields between short steps, so that the caller can let other work run. */
export type Coroutine<Result> = Generator<void, Result, void>;

/** Runs all steps without pausing, and returns the result. */
export function runToCompletion<Result>(steps: Coroutine<Result>): Result {
  let step = steps.next();
  while (!step.done) step = steps.next();
  return step.value;
}

/**
 * A loop pauses after `STEP_LENGTH` characters of text. Each item costs a further `STEP_LENGTH / STEP_ITEMS`, so the
 * loop pauses after at most `STEP_ITEMS` items, even if their texts are empty.
 */
const STEP_ITEMS = 64;
export const STEP_LENGTH = 64 * 1024;

/** Tracks the work budget of a loop over strings, to decide when it should pause. */
export class PauseBudget {
  #length = 0;

  /** Counts one item with a text of this length, and returns whether it is time for a pause. */
  shouldPauseAfter(length: number): boolean {
    this.#length += length + STEP_LENGTH / STEP_ITEMS;
    if (this.#length < STEP_LENGTH) return false;
    this.#length = 0;
    return true;
  }
}

/** Like `texts.forEach`, with pauses. */
export function* eachWithPauses(texts: Iterable<string>, use: (text: string, at: number) => unknown): Coroutine<void> {
  const pace = new PauseBudget();
  let at = 0;
  for (const text of texts) {
    use(text, at++);
    if (pace.shouldPauseAfter(text.length)) yield;
  }
}

/** Like `texts.map`, with pauses. */
export function* mapWithPauses<Result>(
  texts: Iterable<string>,
  convert: (text: string) => Result,
): Coroutine<Result[]> {
  const results: Result[] = [];
  yield* eachWithPauses(texts, (text) => results.push(convert(text)));
  return results;
}

/**
 * Whether `work` is a generator that must still be run, rather than a finished result. Some functions return a generator only when their
 * work is long.
 */
export function isCoroutine<Result>(work: Result | Coroutine<Result>): work is Coroutine<Result> {
  return typeof work === 'object' && work !== null && 'next' in work;
}

/** Runs `work` if it is a coroutine, and otherwise returns it as the finished result. */
export function* toCoroutine<Result>(work: Result | Coroutine<Result>): Coroutine<Result> {
  return isCoroutine(work) ? yield* work : work;
}
