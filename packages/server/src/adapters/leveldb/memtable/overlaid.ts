/** Merges two sorted sequences into one. If both have an entry that is equal by `compare`, only the one from `upper` is yielded. */
export function* overlaySorted<Lower, Upper>(
  lower: Iterable<Lower>,
  upper: Iterable<Upper>,
  compare: (upper: Upper, lower: Lower) => number,
): Generator<Lower | Upper> {
  const uppers = upper[Symbol.iterator]();
  let next = uppers.next();
  for (const row of lower) {
    let order = next.done ? 1 : compare(next.value, row);
    for (; !next.done && order < 0; order = next.done ? 1 : compare(next.value, row)) {
      yield next.value;
      next = uppers.next();
    }
    if (order !== 0) yield row;
  }
  for (; !next.done; next = uppers.next()) yield next.value;
}
