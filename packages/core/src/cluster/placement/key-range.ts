/**
 * The exclusive end of a prefix scan, such as `ac` for `ab`: the smallest string, in UTF-8 byte order, above all
 * strings that start with `prefix`. `undefined` if there is none.
 */
export function endOfPrefix(prefix: string): string | undefined {
  // Splits by code points, not by UTF-16 units.
  const points = Array.from(prefix);
  for (let last = points.pop(); last !== undefined; last = points.pop()) {
    const next = nextCodePoint(last.codePointAt(0) as number);
    if (next !== undefined) return points.join('') + String.fromCodePoint(next);
  }
  return undefined;
}

function nextCodePoint(point: number): number | undefined {
  if (point === 0x10ffff) return undefined;
  // Skip the surrogates, which are not characters.
  return point === 0xd7ff ? 0xe000 : point + 1;
}
