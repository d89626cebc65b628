// `aws dynamodb scan` and `etcdctl get` print a response: one object, with all rows in one of its fields. It can be
// larger than memory, and a file can have several.

import { getManyValues, isMany, none } from 'stream-chain/defs.js';
import { Assembler } from 'stream-json/core/assembler.js';
import { jsonParser } from 'stream-json/core/parser.js';
import { SettingError } from '../../../config/setting-error.ts';
import { ROW_LENGTH_MAX } from '../lines.ts';
import { isDynamoDbRow } from './dynamodb.ts';
import { type Fields, hasOnlyFields, isFields } from './store-row.ts';

type ResponseName = 'dynamodb' | 'etcd';

interface ResponseShape {
  /** The field with the rows. */
  readonly list: string;
  readonly others: readonly string[];
  /** The fields that say that the store has more rows. */
  readonly continuations: readonly string[];
}

const SHAPES: Readonly<Record<ResponseName, ResponseShape>> = {
  dynamodb: {
    list: 'Items',
    others: ['Count', 'ScannedCount', 'ConsumedCapacity', 'ResponseMetadata'],
    continuations: ['LastEvaluatedKey', 'NextToken'],
  },
  etcd: { list: 'kvs', others: ['header', 'count'], continuations: ['more'] },
};
const LISTS: readonly unknown[] = Object.values(SHAPES).map(({ list }) => list);

/** How far detection looks for the first row. It covers the largest value of etcd (1.5 MiB) and of DynamoDB (400 kB). */
const DETECTION_LENGTH_MAX = 8 * 1024 * 1024;

/** A row with the fields of its response so far, or without `row`, the end of a response. */
interface Part {
  readonly response: unknown;
  readonly row?: unknown;
}

/** The store whose response the text begins with, if any. */
export async function detectResponse(pieces: AsyncIterable<string>): Promise<ResponseName | undefined> {
  const split = createSplitter();
  let length = 0;
  for await (const piece of pieces) {
    if (length === 0 && piece !== '' && !/^\s*(\{|$)/.test(piece)) return undefined;
    try {
      for (const part of split(piece)) return storeOfPart(part);
    } catch {
      // The reader of rows reports invalid JSON, with its line.
      return undefined;
    }
    length += piece.length;
    if (length > DETECTION_LENGTH_MAX) break;
  }
  return undefined;
}

/**
 * Yields each row's JSON text, with its index in the file, counted from 1.
 * @throws SettingError if the JSON is invalid or incomplete, or has anything but responses of this store
 */
export async function* readResponseRows(
  name: string,
  pieces: AsyncIterable<string>,
  store: ResponseName,
  notify: (notice: string) => Promise<void>,
): AsyncGenerator<{ readonly item: number; readonly text: string }, void, void> {
  const split = createSplitter();
  let [item, hasMore] = [0, false];
  const partsOf = (piece: string | typeof none): readonly Part[] => {
    try {
      return [...split(piece)];
    } catch {
      throw new SettingError(name, 'the JSON is invalid or incomplete; copy or create the file again');
    }
  };
  for await (const piece of withEnd(pieces))
    for (const { response, row } of partsOf(piece)) {
      if (row !== undefined) yield { item: ++item, text: JSON.stringify(row) };
      else if (fits(response, store)) hasMore = SHAPES[store].continuations.some((field) => response[field]);
      else throw new SettingError(name, `found other JSON after item ${item}; import each export from its own file`);
    }
  if (hasMore) await notify(`${name} is one page of a longer result. Check that you import the other pages too.`);
}

async function* withEnd(pieces: AsyncIterable<string>): AsyncGenerator<string | typeof none, void, void> {
  yield* pieces;
  yield none;
}

/** Returns a function that takes each piece of the text, and `none` at its end. */
function createSplitter(): (piece: string | typeof none) => Generator<Part, void, void> {
  const parse = jsonParser({ jsonStreaming: true, streamValues: false, maxPackedLength: ROW_LENGTH_MAX });
  const assembler = new Assembler();
  return function* (piece) {
    // The parser's type omits `none`, with which its own pipelines end the input.
    const tokens = parse(piece as string);
    for (const token of isMany(tokens) ? getManyValues(tokens) : []) {
      const { done, depth, current, stack } = assembler.consume(token);
      const [response, field] = stack;
      if (done) yield { response: current };
      else if (depth === 2 && Array.isArray(current) && current.length > 0 && LISTS.includes(field))
        yield { response: { ...(response as object), [field as string]: [] }, row: current.pop() };
    }
  };
}

function storeOfPart({ response, row }: Part): ResponseName | undefined {
  if (fits(response, 'etcd')) return 'etcd';
  const hasItems = row === undefined || (isFields(row) && isDynamoDbRow(row));
  return hasItems && fits(response, 'dynamodb') ? 'dynamodb' : undefined;
}

function fits(response: unknown, store: ResponseName): response is Fields {
  const { list, others, continuations } = SHAPES[store];
  if (!isFields(response) || !hasOnlyFields(response, [list, ...others, ...continuations])) return false;
  // etcd omits an empty list.
  return Array.isArray(response[list]) || (isFields(response.header) && 'cluster_id' in response.header);
}
