import type { Client } from './client.ts';
import { type Answer, encodeReply, type Reply } from './replies.ts';
import { ALONE, attempt, KeyOrder, type Work } from './work.ts';

/** Answers that a connection makes before its client has read them, and what its running commands may have and return. */
const AHEAD_BYTES = 16 * 1024 * 1024;

/** The place of a command among the answers. */
interface Place {
  text: string | undefined;
}

/** The commands of one connection that have begun. They end in any order, and are answered in the order in which they came. */
export class Pipeline {
  readonly #client: Client;
  readonly #onProgress: () => void;
  readonly #order = new KeyOrder();
  readonly #places: Place[] = [];
  /** Answers that can be sent. */
  #ready = '';
  /** Of running commands, and of answers that wait for earlier ones. */
  #bytes = 0;
  #isAlone = false;
  /** Begins work that has waited to be alone. */
  #onIdle: (() => void) | undefined;

  /** `onProgress` is called when a command ends that had to wait. */
  constructor(client: Client, onProgress: () => void) {
    this.#client = client;
    this.#onProgress = onProgress;
  }

  get isIdle(): boolean {
    return this.#places.length === 0;
  }

  get heldBytes(): number {
    return this.#bytes + this.#ready.length;
  }

  /** Whether another command may begin. */
  get hasRoom(): boolean {
    const { length } = this.#places;
    if (this.#isAlone || length >= this.#client.door.limits.pipelinedMax) return false;
    return this.heldBytes + length * this.#client.expectedBytes < AHEAD_BYTES;
  }

  /** `bytes`: of its arguments. */
  add(work: Work, bytes: number): void {
    // A client that has gone may have sent the same to another node.
    const start = (): Answer => (this.#client.isGone ? null : attempt(this.#client, work));
    // `HELLO` changes it for the answers behind it only.
    const { protocol } = this.#client;
    const answer = work.keys === ALONE ? this.#alone(start) : this.#order.run(work.keys, start);
    if (!(answer instanceof Promise) && this.isIdle) {
      this.#ready += encodeReply(answer, protocol);
      return;
    }
    const place: Place = { text: undefined };
    this.#places.push(place);
    const fill = (reply: Reply): void => {
      place.text = encodeReply(reply, work.keys === ALONE ? this.#client.protocol : protocol);
      this.#bytes += place.text.length;
    };
    if (!(answer instanceof Promise)) {
      fill(answer);
      return;
    }
    this.#bytes += bytes;
    void answer.then((reply) => {
      if (this.#client.isGone) return;
      fill(reply);
      this.#bytes -= bytes;
      this.#client.expectedBytes = Math.max(place.text?.length ?? 0, this.#client.expectedBytes >>> 1);
      this.#advance();
    });
  }

  #alone(start: () => Answer): Promise<Reply> {
    this.#isAlone = true;
    if (this.isIdle) return Promise.resolve(start());
    return new Promise((resolve) => {
      this.#onIdle = () => resolve(start());
    });
  }

  #advance(): void {
    const places = this.#places;
    for (let text = places[0]?.text; text !== undefined; text = places[0]?.text) {
      places.shift();
      this.#ready += text;
      this.#bytes -= text.length;
    }
    if (places.length === 0) this.#isAlone = false;
    if (places.length === 1 && this.#onIdle) {
      this.#onIdle();
      this.#onIdle = undefined;
    }
    this.#onProgress();
  }

  /** Takes the answers that can be sent, as binary text. */
  take(): string {
    const ready = this.#ready;
    this.#ready = '';
    return ready;
  }
}
