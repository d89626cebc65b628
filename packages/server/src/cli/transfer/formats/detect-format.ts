// Detects whether the input of `meridian import` is newline-delimited JSON, other JSON, or CSV.

import { orUndefined } from '@meridian/core/base/or-undefined';
import { jsonParser } from 'stream-json/core/parser.js';
import { parseObject } from '../../input/json-object.ts';

/** `json values` are the elements of an array, or objects that span several lines. */
export type Syntax = 'json lines' | 'json values' | 'csv';

const LINES_CHECKED = 5;

/** Detects the syntax from the start of a text. JSON starts with `{` or `[`, but so can a CSV header: `[id],[name]`. */
export function detectSyntax(head: string): Syntax | { readonly problem: string } {
  if (/^\s*\[\s*($|[[{"\]\d-]|(true|false|null)\b)/.test(head)) return 'json values';
  const [first = '', ...laterLines] = head
    .split(/[\r\n]+/)
    .map((line) => line.trim())
    .filter((line) => line !== '')
    .slice(0, LINES_CHECKED);
  if (first.startsWith('{')) {
    const [second] = laterLines;
    if (second === undefined || isObjectLine(first)) return 'json lines';
    // The first line is a broken row, or opens an object, whose list may have an element per line.
    return second.startsWith('{') && !isStartOfJson(head) ? 'json lines' : 'json values';
  }
  // If the following lines are JSON objects, the first line is an invalid row, not a header.
  if (first === '' || laterLines.some(isObjectLine)) return 'json lines';
  if (!laterLines.some((line) => /^(\[\s*\{|[[{]$)/.test(line))) return 'csv';
  return {
    problem: `The first line, ${JSON.stringify(first.slice(0, 60))}, is not part of the JSON below it. Remove it.`,
  };
}

function isObjectLine(line: string): boolean {
  return parseObject(line.replace(/,$/, '')) !== undefined;
}

function isStartOfJson(text: string): boolean {
  return orUndefined(() => jsonParser({ jsonStreaming: true })(text)) !== undefined;
}
