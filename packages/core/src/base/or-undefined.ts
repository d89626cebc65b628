/** The result of `read`, or `undefined` if it throws. For callers to whom the reason makes no difference. `read` must be synchronous. */
export function orUndefined<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
