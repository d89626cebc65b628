/** A prepared statement. Each session prepares it once, under its name. */
export interface Statement {
  readonly name: string;
  readonly text: string;
  /** Converts the cells of each column. Columns without a function stay text. */
  readonly columns?: readonly ((text: string) => unknown)[];
}

export function namedStatement(name: string, text: string, columns: Statement['columns'] = []): Statement {
  return { name, text, columns };
}
