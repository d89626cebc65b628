import type { FrameHead } from '../../../core/src/base/shared-requests.ts';
import type { HttpResponse } from '../http/messages.ts';

const [LINE_FEED, SPACE, ZERO] = [0x0a, 0x20, 0x30];
const FIELD_COUNT = 5;
const HEAD_BYTES_MAX = 64;

export interface FrameListener {
  /** Called as soon as the first line of a frame has arrived. */
  onHead(head: FrameHead): void;
  onFrame(head: FrameHead, headers: HttpResponse['headers'], body: Uint8Array): void;
}

/** Splits the body of an outer response into its frames, however it is divided into parts. */
export class FrameReader {
  readonly #listener: FrameListener;
  #parts: Uint8Array[] = [];
  #length = 0;
  /** Of the frame that is arriving. */
  #head: FrameHead | undefined;

  constructor(listener: FrameListener) {
    this.#listener = listener;
  }

  /** @throws RangeError if the input is malformed */
  push(part: Uint8Array): void {
    this.#parts.push(part);
    this.#length += part.length;
    if (this.#head && this.#length < this.#head.headerBytes + this.#head.bodyBytes) return;
    const input =
      this.#parts.length === 1 ? Buffer.from(part.buffer, part.byteOffset, part.length) : Buffer.concat(this.#parts);
    let at = 0;
    for (;;) {
      if (!this.#head) {
        const lineEnd = input.indexOf(LINE_FEED, at);
        if ((lineEnd < 0 ? input.length : lineEnd) - at > HEAD_BYTES_MAX) throw malformedError();
        if (lineEnd < 0) break;
        this.#head = parseHead(input, at, lineEnd);
        at = lineEnd + 1;
        this.#listener.onHead(this.#head);
      }
      const head = this.#head;
      const bodyAt = at + head.headerBytes;
      const end = bodyAt + head.bodyBytes;
      if (end > input.length) break;
      this.#head = undefined;
      this.#listener.onFrame(head, new FrameHeaders(input.toString('latin1', at, bodyAt)), input.subarray(bodyAt, end));
      at = end;
    }
    this.#parts = at === input.length ? [] : [input.subarray(at)];
    this.#length = input.length - at;
  }
}

function parseHead(input: Uint8Array, start: number, end: number): FrameHead {
  const fields: number[] = [];
  let value: number | undefined;
  for (let at = start; at <= end; at++) {
    const digit = (input[at] as number) - ZERO;
    if (digit >= 0 && digit <= 9) value = (value ?? 0) * 10 + digit;
    else if (value !== undefined && (at === end || input[at] === SPACE)) {
      fields.push(value);
      value = undefined;
    } else throw malformedError();
  }
  if (fields.length !== FIELD_COUNT) throw malformedError();
  const [index, status, elapsedMs, headerBytes, bodyBytes] = fields as [number, number, number, number, number];
  return { index, status, elapsedMs, headerBytes, bodyBytes };
}

export function malformedError(): RangeError {
  return new RangeError('the response to a shared request is malformed. Check whether a proxy changes it');
}

/** Finds a header only when it is asked for. */
class FrameHeaders {
  readonly #text: string;
  readonly #lowered: string;

  constructor(text: string) {
    this.#text = text;
    this.#lowered = text.toLowerCase();
  }

  get(name: string): string | null {
    const lowered = this.#lowered;
    for (let at = lowered.indexOf(name); at >= 0; at = lowered.indexOf(name, at + 1))
      if ((at === 0 || lowered[at - 1] === '\n') && lowered[at + name.length] === ':')
        return this.#text.slice(at + name.length + ': '.length, lowered.indexOf('\r', at));
    return null;
  }

  has(name: string): boolean {
    return this.get(name) !== null;
  }
}
