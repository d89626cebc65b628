import type { RequestOptions } from '@meridian/server/node/service/request';
import type { Watch, WatchEvent, WatchService, WatchSink } from '@meridian/server/node/service/watch';

const decoder = new TextDecoder();
const WITH_ALL_RIGHTS = { checkAhead: () => undefined };

/** A client that watches the keys with a prefix. It remembers its last cursor, and collects events until the script asks for them. */
export class ScriptedWatcher {
  readonly #namespace: string;
  readonly #prefix: string;
  readonly #events: string[] = [];
  #cursor: string | undefined;
  #watch: Watch | undefined;

  constructor(namespace: string, prefix: string) {
    this.#namespace = namespace;
    this.#prefix = prefix;
  }

  /** Goes on from the last cursor, if there is one. */
  async connect(service: WatchService, options: RequestOptions): Promise<void> {
    this.disconnect();
    const scope = { text: this.#prefix, isPrefix: true };
    const sink: WatchSink = {
      reidentify: () => WITH_ALL_RIGHTS,
      hasRoom: () => true,
      onRoom: () => undefined,
      send: (events, cursor) => {
        this.#events.push(...events.flatMap((event) => textOf(event) ?? []));
        this.#cursor = cursor ?? this.#cursor;
      },
      fail: (error) => void this.#events.push(`failed: ${(error as Error).message}`),
    };
    const asked = { scope, cursor: this.#cursor, withValues: true, progressMs: 1_000 };
    this.#watch = await service.open(this.#namespace, asked, sink, options);
  }

  disconnect(): void {
    this.#watch?.close();
    this.#watch = undefined;
  }

  /** The events since the last call. */
  takeEvents(): string {
    return this.#events.splice(0).join(', ') || 'nothing';
  }
}

/** Progress only brings a new cursor, so it is left out. */
function textOf(event: WatchEvent): string | undefined {
  switch (event.type) {
    case 'put':
      return `put ${event.key}=${event.values.map(({ body }) => decoder.decode(body)).join('|')}`;
    case 'delete':
      return `${event.isExpired ? 'expired' : 'delete'} ${event.key}`;
    case 'reset':
      return `reset (${event.reason})`;
    case 'progress':
      return undefined;
    default:
      return event.type;
  }
}
