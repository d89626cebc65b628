// Copies keys from a Redis or etcd server into Meridian, and compares both sides afterwards. The source is read in
// pages, each of which ends at a cursor. A page arrives in parts of bounded size, and each part is sent to Meridian in
// chunks, one batch request per chunk.

import type { BatchResult } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { resultsOf } from '../../../bulk/batch-results.ts';
import { withRetries } from '../../../bulk/retry-policy.ts';
import { sendChunks } from '../../../bulk/send-chunks.ts';
import { sendSplittingIfTooLarge } from '../../../bulk/split-if-too-large.ts';
import { groupIntoChunks, type ImportChunk, type PositionedRow } from '../chunks.ts';
import { type SendState, sendChunk } from '../send-chunk.ts';
import { itemToImportRow, matchesSourceItem } from './items.ts';
import type { OtherRegion } from './other-regions.ts';
import type { ServerSource, SourceItem } from './server-source.ts';
import { KeyExamples } from './survey.ts';

/** How many parts of pages may still be in flight while the next part is read. */
const PARTS_AHEAD = 2;
const LIST_PAGE_SIZE = 1_000;

export interface CopyContext {
  readonly source: ServerSource;
  readonly client: MeridianClient;
  readonly otherRegions: readonly OtherRegion[];
  readonly prefix: string;
  readonly sendState: SendState;
}

/**
 * Copies the keys, starting at the cursor `from`. `onPage` is called with a cursor once all keys before
 * it are written. Returns the keys that nodes rejected, grouped by error code.
 */
export async function copyFromSource(
  copyContext: CopyContext,
  from: string | undefined,
  onPage: (next: string | undefined) => void,
): Promise<ReadonlyMap<string, KeyExamples>> {
  const { source, client, prefix, sendState } = copyContext;
  const rejected = new Map<string, KeyExamples>();
  const send = async ({ rows }: ImportChunk): Promise<void> => {
    for (const { row, code, detail, isTemporary } of await sendChunk(client, rows, sendState)) {
      // Abort on a temporary failure. Otherwise the saved cursor would skip a key that a later run could write.
      if (isTemporary || code === 'QUOTA_EXCEEDED') throw new Error(`${code}: ${detail}`);
      rejected.set(code, rejected.get(code) ?? new KeyExamples());
      rejected.get(code)?.add(row.key);
    }
  };
  const pipeline = new TaskPipeline();
  try {
    for await (const { parts, nextCursor } of source.read(from)) {
      for await (const items of parts) await pipeline.add(sendInChunks(items, prefix, sendState, send));
      pipeline.afterAll(() => onPage(nextCursor));
    }
  } finally {
    await pipeline.end();
  }
  return rejected;
}

export interface SourceComparison {
  readonly compared: number;
  readonly differing: KeyExamples;
  /** Keys of the namespace, under the prefix, that the source does not have. */
  readonly keysOnlyInMeridian: readonly string[];
}

/**
 * Re-reads the source, and compares each key with its value in this region. Then waits until the other regions have
 * the keys that match.
 */
export async function compareWithSource(
  copyContext: CopyContext,
  onProgress: (compared: number) => void,
): Promise<SourceComparison> {
  const { source, client, otherRegions, prefix, sendState } = copyContext;
  const differing = new KeyExamples();
  let compared = 0;
  const pipeline = new TaskPipeline();
  try {
    for await (const { parts } of source.read(undefined))
      for await (const items of parts) {
        const findMismatches = async (
          regionClient: MeridianClient,
          rows: ImportChunk['rows'],
        ): Promise<ImportChunk['rows']> => {
          const reads = rows.map(({ key }) => ({ op: 'get', key }) as const);
          const options = regionClient === client ? {} : ({ consistency: 'eventual' } as const);
          const results = await sendSplittingIfTooLarge(reads, (part) =>
            withRetries(() => resultsOf(regionClient.batch(part, options)), sendState.pause),
          );
          return rows.filter(
            ({ line }, at) => !matchesSourceItem(items[line as number] as SourceItem, results[at] as BatchResult),
          );
        };
        const check = async ({ rows }: ImportChunk): Promise<void> => {
          const mismatchedRows = new Set(await findMismatches(client, rows));
          for (const { key } of mismatchedRows) differing.add(key);
          const matching = rows.filter((row) => !mismatchedRows.has(row));
          await Promise.all(otherRegions.map((region) => region.waitUntilReplicated(matching, findMismatches)));
          compared += rows.length;
          onProgress(compared);
        };
        await pipeline.add(sendInChunks(items, prefix, sendState, check));
      }
  } finally {
    await pipeline.end();
  }
  return { compared, differing, keysOnlyInMeridian: (await listKeysInMeridian(copyContext, false)).keys };
}

/**
 * Lists Meridian's keys under the prefix. Returns in `keys` those that the source also has if `mustBeInSource` is true,
 * and otherwise those that it lacks. `of` is the total of both kinds, as in "3 of 100 keys".
 */
export async function listKeysInMeridian(
  { source, client, prefix, sendState }: CopyContext,
  mustBeInSource: boolean,
): Promise<{ readonly keys: readonly string[]; readonly of: number }> {
  const keys: string[] = [];
  let total = 0;
  let cursor: string | undefined;
  do {
    const pageCursor = cursor;
    const page = await withRetries(
      () => client.listPage({ prefix, values: false, limit: LIST_PAGE_SIZE }, pageCursor),
      sendState.pause,
    );
    const existsInSource = await source.hasKeys(page.items.map(({ key }) => Buffer.from(key.slice(prefix.length))));
    for (const [at, { key }] of page.items.entries()) if (existsInSource[at] === mustBeInSource) keys.push(key);
    // `undefined` marks a key outside the range that is copied from this source.
    total += existsInSource.filter((has) => has !== undefined).length;
    ({ cursor } = page);
  } while (cursor !== undefined);
  return { keys, of: total };
}

/** Converts the items to rows, and passes them to `send` in chunks. A row's `line` is its index in `items`. */
async function sendInChunks(
  items: readonly SourceItem[],
  prefix: string,
  sending: SendState,
  send: (chunk: ImportChunk) => Promise<void>,
): Promise<void> {
  async function* rows(): AsyncGenerator<PositionedRow> {
    for (const [line, item] of items.entries()) yield { line, ...itemToImportRow(item, prefix) };
  }
  const chunks = groupIntoChunks(
    rows(),
    () => 0,
    () => undefined,
  );
  const fatalFailure = await sendChunks(chunks, {
    send,
    inFlightMax: () => sending.inFlightMax,
    mustFollow: () => false,
  });
  if (fatalFailure) throw fatalFailure.error;
}

/** A pipeline that keeps a few tasks in flight while the next task is prepared. */
class TaskPipeline {
  /** Each promise resolves once its task and all earlier tasks are done. */
  readonly #completions: Promise<unknown>[] = [];

  async add(work: Promise<void>): Promise<void> {
    this.#track(Promise.all([this.#completions.at(-1), work]));
    if (this.#completions.length > PARTS_AHEAD) await this.#completions.shift();
  }

  /** Runs `call` once all tasks that were added so far have succeeded. */
  afterAll(call: () => void): void {
    this.#track(Promise.resolve(this.#completions.pop()).then(call));
  }

  #track(done: Promise<unknown>): void {
    // Suppress the unhandled rejection. A failure is thrown when this promise is awaited.
    done.catch(() => undefined);
    this.#completions.push(done);
  }

  async end(): Promise<void> {
    await this.#completions.at(-1);
  }
}
