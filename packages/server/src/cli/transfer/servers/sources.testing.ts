import type { ServerSource, SourceItem } from './server-source.ts';

/** All that a source reads from a place on, by the name of the key. */
export async function itemsOf(source: ServerSource, from?: string): Promise<Readonly<Record<string, SourceItem>>> {
  const items: SourceItem[] = [];
  for await (const { parts } of source.read(from)) for await (const part of parts) items.push(...part);
  return Object.fromEntries(items.map((item) => [String(item.name), item]));
}
