import type { Dependencies } from '../dependencies.ts';
import { printLine, styles } from './print.ts';
import { type Column, table } from './table.ts';

interface OutputFlags {
  readonly json?: boolean;
}

/** Prints a table, or with `--json` one object per item. */
export async function printTableOrJson(
  items: readonly object[],
  columns: readonly Column[],
  rows: readonly (readonly string[])[],
  flags: OutputFlags,
  dependencies: Dependencies,
): Promise<void> {
  const { out } = styles(dependencies);
  const lines = flags.json ? items.map((item) => JSON.stringify(item)) : table(columns, rows, out);
  for (const line of lines) await printLine(dependencies.stdout, line);
}

/** Prints a line that describes what was done, or with `--json` the outcome object. */
export function printOutcome(
  line: string,
  outcome: object,
  flags: OutputFlags,
  { stdout }: Dependencies,
): Promise<void> {
  return printLine(stdout, flags.json ? JSON.stringify(outcome) : line);
}
