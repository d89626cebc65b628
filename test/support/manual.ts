import { readFileSync } from 'node:fs';

/** The text of a page of the manual from one heading to the next, for tests that do what it says. */
export class Section {
  readonly #name: string;
  readonly #text: string;

  /** `page` is a path below `docs`. */
  constructor(page: string, heading: string) {
    this.#name = `"${heading}" in ${page}`;
    const sections = readFileSync(new URL(`../../docs/${page}`, import.meta.url), 'utf8').split(/^#+ /m);
    const text = sections.find((one) => one.startsWith(`${heading}\n`));
    if (text === undefined) throw new Error(`The manual has no ${this.#name}.`);
    this.#text = text;
  }

  blocks(language: string): readonly string[] {
    return [...this.#text.matchAll(/```(\w+)\n([^`]+)```/g)].flatMap(([, its, block = '']) =>
      its === language ? block : [],
    );
  }

  /** The lines of all shell blocks, in order. */
  commands(): readonly string[] {
    const lines = this.blocks('sh').flatMap((block) => block.trim().split(/\s*\n\s*/));
    if (lines.length === 0) throw new Error(`${this.#name} has no commands.`);
    return lines;
  }

  /** The first code within a sentence or a table that begins like this. */
  quoted(beginning: string): string {
    const [, rest] = this.#text.split(`\`${beginning}`);
    if (rest === undefined) throw new Error(`${this.#name} does not say "${beginning}".`);
    return beginning + rest.slice(0, rest.indexOf('`'));
  }
}
