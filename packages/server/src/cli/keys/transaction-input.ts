// Reads and validates the operations that `meridian transaction` takes from a file or from stdin.

import { decodeText } from '../../config/decode-text.ts';
import { SettingError } from '../../config/setting-error.ts';
import type { Dependencies } from '../dependencies.ts';
import { parseObject } from '../input/json-object.ts';
import { readInput } from '../input/read-input.ts';
import { splitJsonValues } from '../transfer/formats/json-texts.ts';
import { type ImportSource, openImportSource } from '../transfer/source.ts';

/** Prevents a file that was specified by mistake from exhausting memory. The limit is far above what a node accepts. */
const INPUT_BYTES_MAX = 32 * 1024 * 1024;
const EXAMPLE = '{"op":"put","key":"a","value":1}';

export interface InputOperation {
  /** The JSON text exactly as in the input, so that numbers lose no precision. */
  readonly text: string;
  readonly op: string;
  readonly key: string;
  /** The input line on which the operation starts, counted from 1. */
  readonly line: number;
}

export interface InputTransaction {
  readonly operations: readonly InputOperation[];
  /** Announces that a write transaction follows this read-only one. Only a request body can set it. */
  readonly forUpdate: boolean;
}

/** One JSON object of the input, with the line on which it starts. */
interface Item {
  readonly text: string;
  readonly line: number;
  readonly fields: Readonly<Record<string, unknown>>;
}

/**
 * The input may be a request body (`{"operations":[...]}`), a JSON array, or a sequence of JSON objects.
 * @throws SettingError if any part is invalid, because skipping that part would run a different transaction
 */
export async function readTransaction(file: string | undefined, dependencies: Dependencies): Promise<InputTransaction> {
  if (file === undefined && dependencies.stdin.isTTY)
    throw new SettingError('FILE', `name a file with operations such as ${EXAMPLE}, or pipe them in`);
  const source = await openImportSource(file, dependencies);
  const { name } = source;
  const topLevelItems = await parseItems(await readText(source), 1, name);
  const body = topLevelItems.length === 1 ? topLevelItems.find(({ fields }) => 'operations' in fields) : undefined;
  const items = body ? await itemsOfBody(body, name) : topLevelItems;
  if (items.length === 0) throw new SettingError(name, `expected operations such as ${EXAMPLE}, found none`);
  return { operations: items.map((item) => operationOf(item, name)), forUpdate: body?.fields.forUpdate === true };
}

async function readText({ name, read }: ImportSource): Promise<string> {
  const bytes = await readInput(name, read(), INPUT_BYTES_MAX);
  if (!bytes) throw new SettingError(name, 'too large for one transaction; split it into several transactions');
  return decodeText(name, bytes);
}

async function parseItems(json: string, firstLine: number, name: string): Promise<readonly Item[]> {
  const items: Item[] = [];
  for await (const found of splitJsonValues(streamOf(json))) {
    const line = firstLine + found.line - 1;
    if (found.isCutOff)
      throw new SettingError(name, `line ${line}: the JSON is cut off; check for a missing quote, } or ]`);
    if (found.text === undefined)
      throw new SettingError(
        name,
        `line ${line}: too large for one transaction; use fewer operations or smaller values`,
      );
    const fields = parseObject(found.text);
    if (!fields) throw new SettingError(name, `line ${line}: expected a valid JSON object such as ${EXAMPLE}`);
    items.push({ text: found.text, line, fields });
  }
  return items;
}

function itemsOfBody({ text, line, fields }: Item, name: string): Promise<readonly Item[]> {
  const { operations, forUpdate = false, ...others } = fields;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined)
    throw new SettingError(
      name,
      `unknown field ${JSON.stringify(unknown)} beside "operations"; the only other field allowed is "forUpdate"`,
    );
  if (!Array.isArray(operations) || typeof forUpdate !== 'boolean')
    throw new SettingError(name, 'expected an array in "operations", and true or false in "forUpdate"');
  // The only other field is a boolean, so the first `[` and the last `]` enclose the array of operations.
  const start = text.indexOf('[');
  const linesBefore = text.slice(0, start).split(/\r\n?|\n/).length - 1;
  return parseItems(text.slice(start, text.lastIndexOf(']') + 1), line + linesBefore, name);
}

function operationOf({ text, line, fields: { op, key } }: Item, name: string): InputOperation {
  if (typeof op === 'string' && typeof key === 'string') return { text, op, key, line };
  throw new SettingError(name, `line ${line}: an operation needs strings in "op" and "key", as in ${EXAMPLE}`);
}

async function* streamOf(text: string): AsyncGenerator<string, void, void> {
  yield text;
}
