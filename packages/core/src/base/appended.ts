/**
 * Appends an item to a list, and returns the list to use from then on. For lists on the request path
 * that usually hold one item: `push` on an empty array would allocate room for 17.
 */
export function appended<Item>(list: Item[], item: Item): Item[] {
  if (list.length === 0) return [item];
  list.push(item);
  return list;
}
