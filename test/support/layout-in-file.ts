import { readFile } from 'node:fs/promises';
import type { WantedLayout } from '@meridian/client/api/types';

export interface FileNode {
  readonly name: string;
  readonly storeName?: string;
  readonly http: string;
  readonly peer: string;
  /** The version of the layout in which the store joined. */
  readonly joined?: number;
}

/** The part of a cluster file that says who holds what. */
export interface ClusterFile {
  readonly regions: readonly { readonly name: string; readonly nodes: readonly FileNode[] }[];
}

/** The layout of a cluster file that is written as JSON, as a request gives it. */
export async function layoutIn(path: string): Promise<WantedLayout> {
  const { regions } = JSON.parse(await readFile(path, 'utf8')) as ClusterFile;
  return {
    regions: regions.map(({ name, nodes }) => {
      const placed = nodes.map((node) => ({ ...node, store: node.storeName ?? node.name }));
      const stores = [...new Map(placed.map((node) => [node.store, node])).values()];
      return {
        name,
        stores: stores.map((node) => ({ name: node.store, capacity: 1, joined: node.joined ?? 1 })),
        nodes: placed.map(({ name: node, store, http, peer }) => ({ name: node, store, http, peer })),
      };
    }),
  };
}
