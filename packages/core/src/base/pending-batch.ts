export interface BatchRules<Batch> {
  readonly create: () => Batch;
  /** Arranges for `send` to be called, such as at the end of this turn of the event loop. */
  readonly schedule: (send: () => void) => void;
  readonly send: (batch: Batch) => void;
}

/** Collects small things into one batch, which is sent a moment after the first of them was added. */
export class PendingBatch<Batch> {
  readonly #rules: BatchRules<Batch>;
  #batch: Batch | undefined;

  constructor(rules: BatchRules<Batch>) {
    this.#rules = rules;
  }

  /** The batch to add to. If there is none, this begins one. */
  open(): Batch {
    if (this.#batch !== undefined) return this.#batch;
    this.#batch = this.#rules.create();
    this.#rules.schedule(this.flush);
    return this.#batch;
  }

  /** Sends the batch now, if there is one. */
  readonly flush = (): void => {
    const batch = this.#batch;
    this.#batch = undefined;
    if (batch !== undefined) this.#rules.send(batch);
  };
}
