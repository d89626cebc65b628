/** Splits items into groups, in order. A group ends with the item that reaches a limit, so the group may exceed `bytesMax`. */
export function* splitIntoGroups<Item>(
  items: Iterable<Item>,
  countMax: number,
  bytesMax: number,
  bytesOf: (item: Item) => number,
): Generator<readonly Item[]> {
  let group: Item[] = [];
  let bytes = 0;
  for (const item of items) {
    group.push(item);
    bytes += bytesOf(item);
    if (group.length < countMax && bytes < bytesMax) continue;
    yield group;
    group = [];
    bytes = 0;
  }
  if (group.length > 0) yield group;
}
