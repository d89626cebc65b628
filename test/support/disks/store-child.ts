/** The child process of `StoreProcess`. Opens a store, and runs the commands that it reads from stdin. */
import { appendFile, rm, statfs } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import type { RecordKey, StoreName } from '@meridian/core/base/ids';
import { NO_SEQUENCE } from '@meridian/core/base/ids';
import { PROTOCOL_VERSION } from '@meridian/core/protocol/protocol';
import { openEmbeddedStore } from '@meridian/server/adapters/leveldb/open-store';
import type { Store } from '@meridian/server/ports/store';
import { fillAndRemove } from '../expiring-data.ts';
import { makeUpdates } from '../numbered-updates.ts';
import { systemRandom } from '../system-random.ts';
import type { StoreCommand } from './store-process.ts';

const [path = '', storeName = '', reserveBytes, rowsMax, segmentBytes] = process.argv.slice(2);
const report = (line: unknown) => process.stdout.write(`${JSON.stringify(line)}\n`);

async function open(): Promise<Store> {
  try {
    return await openEmbeddedStore({
      path,
      storeName: storeName as StoreName,
      random: systemRandom,
      reserveBytes: Number(reserveBytes),
      limits: { rowsMax: Number(rowsMax), segmentBytes: Number(segmentBytes) },
    });
  } catch (error) {
    report({ opened: (error as Error).message });
    process.exit(1);
  }
}

const store = await open();
const commits: unknown[] = [];
store.onCommit((commit) => commits.push([commit.from, commit.upTo, ...commit.rows.map((row) => row.key)]));
report({ opened: 'opened', pid: process.pid });

for await (const line of createInterface(process.stdin)) void respond(line);
await store.close();

async function respond(line: string): Promise<void> {
  const { id, ...command } = JSON.parse(line) as StoreCommand & { id: number };
  const startMs = performance.now();
  try {
    const value = await run(command);
    report({ id, answer: { value, tookMs: performance.now() - startMs } });
  } catch (error) {
    const { name, message } = error as Error;
    report({ id, answer: { failure: name, message, tookMs: performance.now() - startMs } });
  }
}

async function run(command: StoreCommand): Promise<unknown> {
  switch (command.do) {
    case 'put':
      return put(command.key, command.value === null ? null : Buffer.from(command.value));
    case 'get': {
      const record = await store.get(command.key as RecordKey);
      return record === undefined ? null : Buffer.from(record).toString();
    }
    case 'look': {
      const { rows } = await store.changes(NO_SEQUENCE, { rowsMax: 100, bytesMax: 1e9 });
      return { sequence: store.sequence, keys: rows.map((row) => row.key), commits };
    }
    case 'update':
      return makeUpdates(store, command.each, (wrote) => report({ wrote }));
    case 'erase':
      return store.eraseRemoved?.();
    case 'leave-release':
      return store.requireVersion(PROTOCOL_VERSION);
    case 'expire':
      return fillAndRemove(store, command.rounds);
    case 'fill':
      return fill(command.path, command.leaveBytes);
    case 'remove':
      return rm(command.path);
    default:
      return command satisfies never;
  }
}

function put(name: string, record: Uint8Array | null): Promise<number> {
  const key = name as RecordKey;
  return store.update([key], (view) => ({ writes: [{ key, record }], result: view.nextSequence }));
}

async function fill(file: string, leaveBytes: number): Promise<void> {
  const { bavail, bsize } = await statfs(path);
  await appendFile(file, Buffer.alloc(Math.max(0, bavail * bsize - leaveBytes)));
}
