/** What became of one key in a run whose keys succeed or fail separately. */
export type Outcome<Result> = Result | Error;

export function asFailure(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown));
}

/** Returns the result, or throws the failure. */
export function resultOf<Result>(outcome: Outcome<Result> | undefined): Result {
  if (outcome instanceof Error) throw outcome;
  return outcome as Result;
}

/** Maps items to results, and waits for those that are promises. If none is, it returns or throws synchronously. */
export function mapAll<Item, Result>(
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
      // The promises so far must not be left without a handler.
      return Promise.all([Promise.reject<Result>(thrown), ...results]);
    }
    isWaiting ||= results[at] instanceof Promise;
  }
  if (!isWaiting) return results as Result[];
  // Most runs have one key, and `Promise.all` costs several times as much.
  return results.length === 1 ? (results[0] as Promise<Result>).then(listOf) : Promise.all(results);
}

function listOf<Item>(item: Item): readonly Item[] {
  return [item];
}
