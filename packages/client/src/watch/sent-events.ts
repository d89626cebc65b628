// A parser for server-sent events (`text/event-stream`), the format in which nodes stream a watch's events.

/** One server-sent event. */
export interface SentEvent {
  readonly type: string;
  readonly data: string;
  readonly id: string | undefined;
}

/** Parses server-sent events from text that arrives in chunks. Lines end with LF or CR LF. */
export class SentEvents {
  /** The incomplete current line. A long line arrives in many chunks, which are joined only once. */
  #partialLineChunks: string[] = [];
  #fields = new Map<string, string>();

  /** Returns the events that this chunk completes. */
  take(chunk: string): readonly SentEvent[] {
    const events: SentEvent[] = [];
    const lines = chunk.split('\n');
    const rest = lines.pop() as string;
    for (const lineEnd of lines) {
      const line =
        this.#partialLineChunks.length === 0 ? lineEnd : this.#partialLineChunks.splice(0).join('') + lineEnd;
      if (line !== '' && line !== '\r') this.#addField(line.endsWith('\r') ? line.slice(0, -1) : line);
      else events.push(...this.#finishEvent());
    }
    if (rest !== '') this.#partialLineChunks.push(rest);
    return events;
  }

  #addField(line: string): void {
    const colon = line.indexOf(':');
    if (colon <= 0) return;
    const [name, text] = [line.slice(0, colon), line.slice(line[colon + 1] === ' ' ? colon + 2 : colon + 1)];
    const earlierData = name === 'data' ? this.#fields.get(name) : undefined;
    this.#fields.set(name, earlierData === undefined ? text : `${earlierData}\n${text}`);
  }

  #finishEvent(): readonly SentEvent[] {
    const fields = this.#fields;
    const data = fields.get('data');
    this.#fields = new Map();
    return data === undefined ? [] : [{ type: fields.get('event') ?? 'message', data, id: fields.get('id') }];
  }
}
