/**
 * Adds an item to a list, and returns the list to use from then on. It is for lists on the path of a request that mostly get one item:
 * `push` would make room for 17.
 */
export function appended<Item>(list: Item[], item: Item): Item[] {
  if (list.length === 0) return [item];
  list.push(item);
  return list;
}
