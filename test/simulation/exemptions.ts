/** Among the counts of a run, those of exemptions have names that begin with this. */
export const EXEMPT = 'exempt ';

/** The cases that a check lets pass. Each has a name, so that it can be counted, and so that a test can do without it. */
export class Exemptions<Name extends string> {
  readonly used = new Set<Name>();
  readonly #without: Name | undefined;

  constructor(without?: Name) {
    this.#without = without;
  }

  /** Whether the exemption excuses this case. Ask only when there is something to excuse, because a yes counts as a use. */
  grants(name: Name, applies: boolean | undefined): boolean {
    if (!applies || name === this.#without) return false;
    this.used.add(name);
    return true;
  }
}

/** For each exemption of a table, how many histories, keys or runs have used it. */
export function countUses(check: string, table: object, all: readonly Exemptions<string>[]): Record<string, number> {
  return Object.fromEntries(
    Object.keys(table).map((name) => [`${EXEMPT}${check}/${name}`, all.filter(({ used }) => used.has(name)).length]),
  );
}
