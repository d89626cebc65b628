import { isNumber } from './cells.ts';
import type { CsvRecord } from './csv-records.ts';

/** Digits with what people and programs write between them: `007`, `1,5`, `+49 30 123`, `2024-01-31`. */
const DIGITS = /^\s*[+-]?\d[\d\s.,'eE+-]*$/;
const DECIMAL_COMMA = /^-?\d+,\d+$/;
/** Dots between groups of thousands, as in countries that use decimal commas. */
const GROUPED = /^-?[1-9]\d{0,2}(\.\d{3})+$/;
/** With a decimal comma or commas between thousands: `2,5`, `1.234,50`, `1,234,567.8`. */
const WITH_COMMAS = /^\s*[+-]?\d[\d\s.']*,\d[\d.,]*\s*$/;

/** Whether the numbers of a column become JSON. With `commas` they stay text, because commas make their meaning unclear. */
export type ColumnKind = 'numbers' | 'commas' | 'text';

interface Column {
  /** Has digits that are no number, such as the postcode `07030`. So `90210` is none either. */
  hasOtherDigits: boolean;
  hasCommas: boolean;
  hasGroups: boolean;
  hasDecimalPoint: boolean;
}

/**
 * For each column of a table, whether the numbers in it are numbers. `1.234` may be 1,234 in a file that uses decimal commas, as
 * those with semicolons do. Then another cell of the column must show a decimal point.
 */
export async function numberColumns(
  records: AsyncIterable<CsvRecord> | Iterable<CsvRecord>,
  separator: string,
): Promise<readonly ColumnKind[]> {
  const columns: Column[] = [];
  let hasDecimalCommas = separator === ';';
  for await (const { cells } of records) {
    for (const [at, cell] of cells.entries()) {
      columns[at] ??= { hasOtherDigits: false, hasCommas: false, hasGroups: false, hasDecimalPoint: false };
      const column = columns[at];
      if (GROUPED.test(cell)) column.hasGroups = true;
      else if (isNumber(cell)) column.hasDecimalPoint ||= cell.includes('.');
      else if (DIGITS.test(cell)) {
        column.hasOtherDigits = true;
        column.hasCommas ||= WITH_COMMAS.test(cell);
        hasDecimalCommas ||= DECIMAL_COMMA.test(cell);
      }
    }
  }
  return columns.map(({ hasOtherDigits, hasCommas, hasGroups, hasDecimalPoint }) => {
    if (hasOtherDigits) return hasCommas ? 'commas' : 'text';
    return hasGroups && hasDecimalCommas && !hasDecimalPoint ? 'commas' : 'numbers';
  });
}
