import { firstIndexWhere } from '../memtable/first-index-where.ts';

const PAGE_LENGTH = 4_096;

interface Page {
  readonly first: number;
  /** Each sequence's offset from `first`. */
  readonly offsets: Uint32Array;
  /** 1 for each sequence that is marked, and 0 for the others. */
  readonly marks: Uint8Array;
  length: number;
}

/**
 * A compact set of sequence numbers, each with a flag that `mark` sets. It takes five bytes per sequence, whereas a
 * `Set` cannot hold a large store's sequences at all.
 */
export class SequenceSet {
  readonly #pages: Page[] = [];
  size = 0;

  /** Sequences must be added in ascending order. */
  add(sequence: number): void {
    let page = this.#pages.at(-1);
    if (!page || page.length === PAGE_LENGTH || sequence - page.first >= 2 ** 32) {
      page = { first: sequence, offsets: new Uint32Array(PAGE_LENGTH), marks: new Uint8Array(PAGE_LENGTH), length: 0 };
      this.#pages.push(page);
    }
    page.offsets[page.length++] = sequence - page.first;
    this.size += 1;
  }

  /** Marks a sequence. Returns `false` if the sequence is not in the set. */
  mark(sequence: number): boolean {
    const found = this.#find(sequence);
    if (found) found.page.marks[found.at] = 1;
    return found !== undefined;
  }

  isMarked(sequence: number): boolean {
    const found = this.#find(sequence);
    return found?.page.marks[found.at] === 1;
  }

  #find(sequence: number): { readonly page: Page; readonly at: number } | undefined {
    const pages = this.#pages;
    const page = pages[firstIndexWhere(pages.length, (at) => (pages[at] as Page).first > sequence) - 1];
    if (!page) return undefined;
    const offset = sequence - page.first;
    const at = firstIndexWhere(page.length, (index) => (page.offsets[index] as number) >= offset);
    return page.offsets[at] === offset ? { page, at } : undefined;
  }
}
