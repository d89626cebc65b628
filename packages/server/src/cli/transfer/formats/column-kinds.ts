// Decides which CSV columns hold JSON or numbers, for `meridian import`.

import { detectJsonStructure, isNumber } from './cells.ts';
import type { CsvRecord } from './csv-records.ts';

/** Digits with common separators: `007`, `1,5`, `+49 30 123`, `2024-01-31`. */
const DIGITS = /^\s*[+-]?\d[\d\s.,'eE+-]*$/;
const DECIMAL_COMMA = /^-?\d+,\d+$/;
/** Dots as thousands separators, as in countries that use decimal commas. */
const DOT_THOUSANDS = /^-?[1-9]\d{0,2}(\.\d{3})+$/;
/** With a decimal comma or commas between thousands: `2,5`, `1.234,50`, `1,234,567.8`. */
const WITH_COMMAS = /^\s*[+-]?\d[\d\s.']*,\d[\d.,]*\s*$/;

/**
 * Only `numbers` columns are converted to JSON numbers. A `commas` column stays text because a comma or dot in it may
 * mark either decimals or thousands. A `json` column has only JSON objects and arrays, and empty cells.
 */
export type ColumnKind = 'json' | 'numbers' | 'commas' | 'text';

interface Column {
  /** A cell is not a JSON structure. Then a cell such as the footnote mark `[1]` is text too. */
  hasPlainCells: boolean;
  /** A cell has digits but is not a number, such as the postcode `07030`. Then `90210` stays text too. */
  hasOtherDigits: boolean;
  hasCommas: boolean;
  hasGroups: boolean;
  hasDecimalPoint: boolean;
}

/**
 * Determines for each column of a table whether its numeric-looking cells are numbers. In a file that uses decimal
 * commas, as semicolon-separated files do, `1.234` may mean 1234. Its column then stays text, unless another cell of
 * the column has an unambiguous decimal point, such as `1.5`.
 */
export async function detectColumnKinds(
  records: AsyncIterable<CsvRecord>,
  separator: string,
): Promise<readonly ColumnKind[]> {
  const columns: Column[] = [];
  let hasDecimalCommas = separator === ';';
  for await (const { cells } of records) {
    for (const [at, cell] of cells.entries()) {
      columns[at] ??= {
        hasPlainCells: false,
        hasOtherDigits: false,
        hasCommas: false,
        hasGroups: false,
        hasDecimalPoint: false,
      };
      const column = columns[at];
      column.hasPlainCells ||= cell.trim() !== '' && detectJsonStructure(cell) === undefined;
      if (DOT_THOUSANDS.test(cell)) column.hasGroups = true;
      else if (isNumber(cell)) column.hasDecimalPoint ||= cell.includes('.');
      else if (DIGITS.test(cell)) {
        column.hasOtherDigits = true;
        column.hasCommas ||= WITH_COMMAS.test(cell);
        hasDecimalCommas ||= DECIMAL_COMMA.test(cell);
      }
    }
  }
  return columns.map(({ hasPlainCells, hasOtherDigits, hasCommas, hasGroups, hasDecimalPoint }) => {
    if (!hasPlainCells) return 'json';
    if (hasOtherDigits) return hasCommas ? 'commas' : 'text';
    return hasGroups && hasDecimalCommas && !hasDecimalPoint ? 'commas' : 'numbers';
  });
}
