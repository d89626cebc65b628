// The time according to the node. Ages and TTLs are computed from it, because a browser's clock may be wrong.

/** The `Date` header has whole seconds, and takes time to arrive. Smaller corrections would only make countdowns jump. */
const TOLERANCE_MS = 1_500;

let offsetMs = Date.now() - performance.now();

export function nodeNowMs(): number {
  return performance.now() + offsetMs;
}

/** Like `fetch`, but also sets the clock from the response. Browsers hide the `Date` of other origins, which then sets nothing. */
export const fetchAndSetClock: typeof fetch = async (input, init) => {
  const response = await fetch(input, init);
  const errorMs = Date.parse(response.headers.get('date') ?? '') + 500 - nodeNowMs();
  if (Math.abs(errorMs) > TOLERANCE_MS) offsetMs += errorMs;
  return response;
};
