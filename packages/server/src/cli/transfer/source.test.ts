import { mkdtempSync, readdirSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { requireLinux } from '../../../../../test/support/requirements.ts';
import { openImportSource } from './source.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'meridian-source-'));
  writeFileSync(join(directory, 'in.ndjson'), 'text');
});
afterEach(() => rmSync(directory, { recursive: true }));

/** The files in the directory that this process has open. */
const openFiles = () =>
  readdirSync('/proc/self/fd').flatMap((descriptor) => {
    try {
      const path = readlinkSync(`/proc/self/fd/${descriptor}`);
      return path.startsWith(directory) ? [path] : [];
    } catch {
      return [];
    }
  });

it('opens a file when it is read, and closes it afterwards', async () => {
  requireLinux('/proc');
  const source = await openImportSource('in.ndjson', { workingDirectory: directory } as Parameters<
    typeof openImportSource
  >[1]);
  await sleep(50);
  expect(openFiles()).toEqual([]);
  const parts: Uint8Array[] = [];
  for await (const part of source.read()) parts.push(part);
  expect(Buffer.concat(parts).toString()).toBe('text');
  await expect.poll(openFiles).toEqual([]);
});
