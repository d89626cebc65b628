import type { Recorder } from '../histories/recorder.ts';
import type { SeededRandom } from '../simulation/ports/seeded-random.ts';
import { type ChaosRequest, type RequestResult, send } from './request.ts';
import { keyUrl, type Workload } from './workload.ts';

/**
 * A client that runs one operation at a time. It gets a new process number after an operation with an unknown outcome.
 */
export interface Actor {
  process: number;
  readonly random: SeededRandom;
}

/** A value with its entity tag. */
export interface Tagged {
  readonly value: unknown;
  readonly tag: string | undefined;
}

interface OperationRequest {
  readonly f: string;
  readonly key: string;
  readonly value?: unknown;
  /** The entity tag in the condition. */
  readonly tag?: string | undefined;
  readonly to: (node: string) => ChaosRequest;
  /** True if the request has an idempotency key, so that repeating it is safe. */
  readonly mayRepeat?: boolean;
}

const REPEATS_MAX = 2;
/** The share of writes with an idempotency key. */
const IDEMPOTENT_SHARE = 0.4;

/** Runs operations on registers, and records them in a history. */
export class RegisterOperations {
  readonly #recorder: Recorder;
  readonly #workload: Workload;
  readonly #namespace: string;
  #written = 0;

  constructor(recorder: Recorder, workload: Workload, namespace: string) {
    this.#recorder = recorder;
    this.#workload = workload;
    this.#namespace = namespace;
  }

  newActor(random: SeededRandom): Actor {
    return { process: this.#recorder.newProcess(), random };
  }

  /** A unique value. */
  newValue(actor: Actor): string {
    return `${actor.process}-${this.#written++}`;
  }

  async read(actor: Actor, key: string, node?: string): Promise<Tagged | undefined> {
    const result = await this.#perform(actor, { f: 'read', key, to: this.#requestTo('GET', key) }, node);
    return taggedOf(result);
  }

  /** Reads the last value that the nearest replica knows to be committed. */
  async relaxedRead(actor: Actor, key: string): Promise<void> {
    const to = (node: string): ChaosRequest => ({
      method: 'GET',
      url: keyUrl(this.#workload, node, this.#namespace, key, 'eventual'),
    });
    await this.#perform(actor, { f: 'relaxed-read', key, to });
  }

  write(actor: Actor, key: string, value: unknown): Promise<RequestResult> {
    return this.#perform(actor, { f: 'write', key, value, ...this.#change(actor, 'PUT', key, { body: { value } }) });
  }

  cas(actor: Actor, key: string, expected: Tagged, value: unknown): Promise<RequestResult> {
    const change = this.#change(actor, 'PUT', key, { body: { value }, condition: { 'if-match': expected.tag } });
    return this.#perform(actor, { f: 'cas', key, value: [expected.value, value], tag: expected.tag, ...change });
  }

  create(actor: Actor, key: string, value: unknown): Promise<RequestResult> {
    const isPost = actor.random.chance(0.3) && this.#workload.access.hasConditions;
    const change = isPost
      ? this.#change(actor, 'POST', '', { body: { key, value } })
      : this.#change(actor, 'PUT', key, { body: { value }, condition: { 'if-none-match': '*' } });
    return this.#perform(actor, { f: 'create', key, value, ...change });
  }

  delete(actor: Actor, key: string): Promise<RequestResult> {
    return this.#perform(actor, { f: 'delete', key, ...this.#change(actor, 'DELETE', key, {}) });
  }

  casDelete(actor: Actor, key: string, expected: Tagged): Promise<RequestResult> {
    const change = this.#change(actor, 'DELETE', key, { condition: { 'if-match': expected.tag } });
    return this.#perform(actor, { f: 'cas-delete', key, value: expected.value, tag: expected.tag, ...change });
  }

  #requestTo(
    method: ChaosRequest['method'],
    key: string,
    more: Pick<ChaosRequest, 'headers' | 'body'> = {},
  ): (node: string) => ChaosRequest {
    const { level } = this.#workload.access;
    return (node) => ({ method, url: keyUrl(this.#workload, node, this.#namespace, key, level), ...more });
  }

  #change(
    actor: Actor,
    method: 'PUT' | 'POST' | 'DELETE',
    key: string,
    { body, condition = {} }: { readonly body?: unknown; readonly condition?: Record<string, string | undefined> },
  ): Pick<OperationRequest, 'to' | 'mayRepeat'> {
    const mayRepeat = this.#workload.access.hasConditions && actor.random.chance(IDEMPOTENT_SHARE);
    const headers = {
      ...(this.#workload.access.hasConditions ? condition : {}),
      ...(mayRepeat ? { 'idempotency-key': actor.random.id(20) } : {}),
    };
    return { mayRepeat, to: this.#requestTo(method, key, { headers, body }) };
  }

  async #perform(actor: Actor, operation: OperationRequest, node?: string): Promise<RequestResult> {
    const first = node ?? actor.random.pick(this.#workload.world.nodes);
    const { f, key, value, tag } = operation;
    const complete = this.#recorder.invoke(actor.process, { f, key, value, tag, at: first });
    const result = await this.#sendUntilKnown(actor, operation, first);
    if (result.type === 'ok') {
      complete({ type: 'ok', value: f.endsWith('read') ? result.body?.value : null, tag: result.tag });
    } else if (f.endsWith('read') && result.error === 'KEY_NOT_FOUND') {
      complete({ type: 'ok', value: null });
    } else {
      complete({ type: result.type, error: result.error });
      if (result.type === 'info') actor.process = this.#recorder.newProcess();
    }
    return result;
  }

  /**
   * Sends a request, and repeats it at other nodes if its outcome is unknown. After an attempt without a response, a rejection
   * does not settle the outcome, because the first attempt may still be applied.
   */
  async #sendUntilKnown(
    { random }: Actor,
    { to, mayRepeat = false }: OperationRequest,
    first: string,
  ): Promise<RequestResult> {
    const result = await send(to(first), this.#workload.requestMs);
    for (let repeat = 0; mayRepeat && result.type === 'info' && repeat < REPEATS_MAX; repeat++) {
      const again = await send(to(random.pick(this.#workload.world.nodes)), this.#workload.requestMs);
      if (again.type === 'ok') return again;
    }
    return result;
  }
}

function taggedOf(result: RequestResult): Tagged | undefined {
  if (result.type === 'ok') return { value: result.body?.value, tag: result.tag };
  return result.error === 'KEY_NOT_FOUND' ? { value: null, tag: undefined } : undefined;
}
