import type { NamespaceId, StoreId } from '@meridian/core/ids';
import type { NodeContext } from '../../context.ts';
import { inBackground } from '../../timing.ts';

const NOTE = 'leases';
/** Much longer than a lease, so that the note is seldom written. */
const KEPT_MS = 60_000;

/**
 * Which readers may have a lease in which namespaces, on disk. A store grants only what is in the note, so after a restart it knows whom it
 * may have given its word, whatever its catalog says by then.
 */
export class GrantNote {
  readonly #context: Pick<NodeContext, 'store' | 'clock' | 'log'>;
  /** When each pair was last asked for. */
  readonly #wanted = new Map<string, number>();
  /** The pairs that are surely on the disk. */
  #durable: ReadonlySet<string>;
  #isWriting = false;

  constructor(context: Pick<NodeContext, 'store' | 'clock' | 'log'>) {
    this.#context = context;
    this.#durable = new Set(JSON.parse(context.store.note(NOTE) ?? '[]') as readonly string[]);
    for (const pair of this.#durable) this.#wanted.set(pair, context.clock.monotonicMs());
  }

  pairs(): readonly (readonly [NamespaceId, StoreId])[] {
    return [...this.#durable].map((pair) => pair.split(' ') as [NamespaceId, StoreId]);
  }

  /** Returns whether the note has the pair. If not, it will soon. */
  keep(namespace: NamespaceId, reader: StoreId): boolean {
    const pair = `${namespace} ${reader}`;
    this.#wanted.set(pair, this.#context.clock.monotonicMs());
    return this.#durable.has(pair);
  }

  update(): void {
    const { store, clock, log } = this.#context;
    for (const [pair, atMs] of this.#wanted) if (clock.monotonicMs() - atMs > KEPT_MS) this.#wanted.delete(pair);
    const pairs = [...this.#wanted.keys()];
    const staying = pairs.filter((pair) => this.#durable.has(pair));
    if (this.#isWriting || (staying.length === pairs.length && staying.length === this.#durable.size)) return;
    this.#durable = new Set(staying);
    this.#isWriting = true;
    const written = store.setNote(NOTE, JSON.stringify(pairs)).then(() => {
      this.#durable = new Set(pairs);
    });
    inBackground(
      log,
      'noting leases',
      written.finally(() => {
        this.#isWriting = false;
      }),
    );
  }
}
