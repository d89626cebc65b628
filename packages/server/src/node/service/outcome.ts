/** The result or error for one key of an operation whose keys succeed or fail independently. */
export type Outcome<Result> = Result | Error;

export function toError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown));
}

/** Returns the result, or throws the failure. */
export function unwrapOutcome<Result>(outcome: Outcome<Result> | undefined): Result {
  if (outcome instanceof Error) throw outcome;
  return outcome as Result;
}

/** Maps items to results, and awaits the results that are promises. If there are no promises, returns or throws synchronously. */
export function mapMaybeAsync<Item, Result>(
  items: readonly Item[],
  resultFor: (item: Item, at: number) => Result | Promise<Result>,
): readonly Result[] | Promise<readonly Result[]> {
  const results = new Array<Result | Promise<Result>>(items.length);
  let isWaiting = false;
  for (let at = 0; at < items.length; at++) {
    try {
      results[at] = resultFor(items[at] as Item, at);
    } catch (thrown) {
      if (!isWaiting) throw thrown;
      // The promises created so far must not be left without a rejection handler.
      return Promise.all([Promise.reject<Result>(thrown), ...results]);
    }
    isWaiting ||= results[at] instanceof Promise;
  }
  if (!isWaiting) return results as Result[];
  // Most calls have one key, for which `Promise.all` costs several times as much as `then`.
  return results.length === 1 ? (results[0] as Promise<Result>).then(listOf) : Promise.all(results);
}

function listOf<Item>(item: Item): readonly Item[] {
  return [item];
}
