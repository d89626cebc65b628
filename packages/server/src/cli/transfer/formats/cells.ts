// Detects numbers, booleans and JSON structures in the cells of a CSV file that is being imported.

import { orUndefined } from '@meridian/core/base/or-undefined';

/** An exponent must have a sign, as in the `1e+5` that programs write. Without one, `12E5` may be a product code. */
const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]\d+)?$/;
/**
 * JavaScript and spreadsheets lose precision beyond this many digits. Longer numbers stay text: they are usually
 * identifiers of cards, accounts or orders.
 */
const DIGITS_MAX = 15;

/** The cell's text if it is a JSON object or array, else `undefined`. */
export function detectJsonStructure(cell: string): string | undefined {
  return /^\s*[[{]/.test(cell) && orUndefined(() => JSON.parse(cell)) ? cell.trim() : undefined;
}

export function detectJsonBoolean(cell: string): string | undefined {
  return /^(true|false)$/i.test(cell) ? cell.toLowerCase() : undefined;
}

/** Whether the cell converts to a number without loss. `007`, `1,5`, `+49`, dates and long numbers do not. */
export function isNumber(cell: string): boolean {
  return NUMBER.test(cell) && cell.replaceAll(/\D/g, '').length <= DIGITS_MAX;
}
