import { orUndefined } from '@meridian/core/base/or-undefined';

/** The exponent needs a sign, as programs write it. `12E5` may be an article number. */
const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]\d+)?$/;
/** JavaScript and spreadsheets lose further digits. Longer numbers identify cards, accounts or orders. */
const DIGITS_MAX = 15;

/** The cell's text if it is a JSON object or array, else `undefined`. */
export function structureIn(cell: string): string | undefined {
  return /^\s*[[{]/.test(cell) && orUndefined(() => JSON.parse(cell)) ? cell.trim() : undefined;
}

export function booleanIn(cell: string): string | undefined {
  return /^(true|false)$/i.test(cell) ? cell.toLowerCase() : undefined;
}

/** Whether the cell is a number that loses nothing as one. `007`, `1,5`, `+49`, dates and long numbers are not. */
export function isNumber(cell: string): boolean {
  return NUMBER.test(cell) && cell.replaceAll(/\D/g, '').length <= DIGITS_MAX;
}
