import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach } from 'vitest';
import type { Outcome } from '../command-line.testing.ts';
import type { ServedNode } from '../served-node.testing.ts';

type Files = Readonly<Record<string, string | Uint8Array>>;

/** Returns a function that saves files in a directory of the current test, and imports them together. */
export function fileImporter(node: ServedNode): (files: Files, flags?: string) => Promise<Outcome> {
  let folder: string;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'meridian-import-'));
  });
  afterEach(() => rmSync(folder, { recursive: true }));
  return (files, flags = '') => {
    for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content);
    return node.run(['import', ...Object.keys(files), flags].join(' '), { folder });
  };
}

/** The bytes of each key as text. Unlike parsed JSON, that shows every digit of a number. */
export async function storedTexts(node: ServedNode): Promise<Readonly<Record<string, string>>> {
  return Object.fromEntries([...(await node.values())].map(([key, { bytes }]) => [key, bytes.toString()]));
}

export function jsonLines(rows: readonly object[]): string {
  return rows.map((row) => `${JSON.stringify(row)}\n`).join('');
}
