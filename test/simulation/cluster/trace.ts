const FLOAT = new Float64Array(1);
const FLOAT_WORDS = new Int32Array(FLOAT.buffer);

/** A hash of all that happened, to compare two runs of a seed. Keeps the last lines, which are shown with a failure. */
export class Trace {
  #high = 0x9e3779b9 | 0;
  #low = 0x85ebca6b | 0;
  readonly #last: (readonly unknown[])[] = [];
  readonly #kept: number;

  constructor(kept = 40) {
    this.#kept = kept;
  }

  /** Adds a line. Give a frequent one as separate words: they are joined, and numbers printed, only if the line is shown. */
  add(...words: readonly unknown[]): void {
    for (const word of words) {
      if (typeof word === 'number') this.#mixNumber(word);
      else this.#mixText(String(word));
    }
    if (this.#kept === 0) return;
    this.#last.push(words);
    if (this.#last.length > this.#kept) this.#last.shift();
  }

  get hash(): string {
    return [this.#high, this.#low].map((part) => (part >>> 0).toString(16).padStart(8, '0')).join('');
  }

  get last(): readonly string[] {
    return this.#last.map((words) => words.join(' '));
  }

  #mixNumber(number: number): void {
    FLOAT[0] = number;
    this.#mix(FLOAT_WORDS[0] as number);
    this.#mix(FLOAT_WORDS[1] as number);
  }

  #mixText(text: string): void {
    for (let at = 0; at < text.length; at++) this.#mix(text.charCodeAt(at));
  }

  #mix(code: number): void {
    this.#high = Math.imul(this.#high ^ code, 0x01000193);
    this.#low = Math.imul(this.#low + code, 0x9e3779b1) ^ (this.#high >>> 13);
  }
}
