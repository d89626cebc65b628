/** The result of `read`, or `undefined` if it throws. For callers that do not need the reason. `read` must be synchronous. */
export function orUndefined<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
