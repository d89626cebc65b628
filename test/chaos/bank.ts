import { setTimeout as sleep } from 'node:timers/promises';
import type { Completion, Recorder } from '../histories/recorder.ts';
import type { SeededRandom } from '../simulation/ports/seeded-random.ts';
import { eventually } from '../support/eventually.ts';
import { ACCOUNTS, OPENING_BALANCE, type Transfer } from './bank-check.ts';
import { type RequestResult, send } from './request.ts';
import type { Workload } from './workload.ts';

const TELLERS = ['teller-0', 'teller-1', 'teller-2', 'teller-3', 'teller-4', 'teller-5'] as const;
const AUDITORS = 2;
const AMOUNT_MAX = 10;
const RETRY_MS = 50;
/** How long after the end of a run a transfer may stay in doubt. */
const DOUBT_MS_MAX = 60_000;

type Reach = Pick<Workload, 'world' | 'access' | 'requestMs'>;

interface Result {
  readonly key: string;
  readonly value?: number;
  readonly etag?: string;
}

export async function openBank(workload: Reach): Promise<void> {
  const operations = ACCOUNTS.map((key) => ({ op: 'put', key, value: OPENING_BALANCE }));
  const node = workload.world.nodes[0] as string;
  const isOpen = async () => (await transact(workload, node, { operations }, 'opening')).type === 'ok';
  await eventually(isOpen, { what: 'the accounts of the bank' });
}

/** Tellers move money between a few accounts through all nodes, while auditors take snapshots. */
export async function runBank(recorder: Recorder, workload: Workload, random: SeededRandom): Promise<void> {
  const audit = async (own: SeededRandom) => {
    while (!workload.isOver()) {
      await readBooks(recorder, workload, own.pick(workload.world.nodes));
      await workload.pace(own);
    }
  };
  await Promise.all([
    ...TELLERS.map((key) => new Teller(recorder, workload, random.fork(), key).run()),
    ...Array.from({ length: AUDITORS }, () => audit(random.fork())),
  ]);
}

/** Takes a snapshot of all accounts and tellers. Returns whether the node has responded. */
export async function readBooks(recorder: Recorder, workload: Workload, node: string): Promise<boolean> {
  const complete = recorder.invoke(recorder.newProcess(), { f: 'snapshot', key: 'books', at: node });
  const response = await transact(workload, node, { operations: [...ACCOUNTS, ...TELLERS].map(getOf) });
  if (response.type !== 'ok') complete({ type: 'fail', error: response.error });
  else
    complete({ type: 'ok', value: Object.fromEntries(resultsOf(response).map(({ key, value }) => [key, value ?? 0])) });
  return response.type === 'ok';
}

/** Makes one transfer at a time, and counts it under its own key in the same transaction. */
class Teller {
  readonly #recorder: Recorder;
  readonly #workload: Workload;
  readonly #random: SeededRandom;
  readonly #key: string;

  constructor(recorder: Recorder, workload: Workload, random: SeededRandom, key: string) {
    this.#recorder = recorder;
    this.#workload = workload;
    this.#random = random;
    this.#key = key;
  }

  async run(): Promise<void> {
    const random = this.#random;
    for (let count = 0; !this.#workload.isOver(); count++) {
      const from = random.pick(ACCOUNTS);
      const to = random.pick(ACCOUNTS.filter((other) => other !== from));
      const by = random.chance(0.5) ? 'increments' : 'puts';
      await this.#transfer({ from, to, amount: 1 + random.below(AMOUNT_MAX), by }, `${this.#key}-${count}`);
      await this.#workload.pace(random);
    }
  }

  async #transfer(transfer: Transfer, id: string): Promise<void> {
    const node = this.#anyNode();
    const complete = this.#invoke('transfer', transfer, node);
    const changes = transfer.by === 'increments' ? incrementsOf(transfer) : await this.#putsOf(transfer, node, id);
    if (typeof changes === 'string') return complete({ type: 'fail', error: changes });
    const body = { operations: [...changes, { op: 'increment', key: this.#key, increment: 1 }] };
    const first = await transact(this.#workload, node, body, id);
    const outcome = first.type === 'info' ? await this.#resolve(body, id) : outcomeOf(first);
    complete(outcome);
    if (outcome.type === 'ok' && this.#random.chance(0.2)) await this.#repeat(body, id);
  }

  /** Reads both accounts. Returns the operations of the commit, or why there is none. */
  async #putsOf({ from, to, amount }: Transfer, node: string, id: string): Promise<readonly object[] | string> {
    const read = { operations: [from, to].map(getOf), forUpdate: this.#random.chance(0.7) };
    const response = await transact(this.#workload, node, read, id);
    if (response.type !== 'ok') return response.error;
    const results = resultsOf(response);
    if ((results[0]?.value ?? 0) < amount) return 'TOO_LITTLE';
    return results.flatMap(({ key, value = 0, etag }) => [
      { op: 'check', key, ifMatch: etag },
      { op: 'put', key, value: key === from ? value - amount : value + amount },
    ]);
  }

  /**
   * Sends a transfer again until its outcome is certain. A 412 does not make it so, because the lost request may still arrive. Another
   * transaction under the same idempotency key does: only one of the two can be applied.
   */
  async #resolve(body: object, id: string): Promise<Completion> {
    const cancellation = { operations: [{ op: 'put', key: `cancelled-by-${this.#key}`, value: id }] };
    let isCancelling = false;
    let giveUpMs = Number.POSITIVE_INFINITY;
    for (;;) {
      const response = await transact(this.#workload, this.#anyNode(), isCancelling ? cancellation : body, id);
      if (response.type === 'ok') return isCancelling ? { type: 'fail', error: 'CANCELLED' } : { type: 'ok' };
      if (isCancelling && response.error === 'IDEMPOTENCY_KEY_REUSED') return { type: 'ok' };
      if (response.error === 'CONDITION_FAILED') isCancelling = true;
      if (this.#workload.isOver()) giveUpMs = Math.min(giveUpMs, performance.now() + DOUBT_MS_MAX);
      if (performance.now() > giveUpMs) return outcomeOf({ ...response, type: 'info' });
      // The transfer ends well in the history, which would hide a response that no client should get.
      if (response.error === 'INTERNAL') this.#invoke('retry', id)({ type: 'fail', error: response.error });
      await sleep(RETRY_MS);
    }
  }

  /** Sends an acknowledged transfer again, as if its response had been lost. The output is whether the node knew it. */
  async #repeat(body: object, id: string): Promise<void> {
    const node = this.#anyNode();
    const complete = this.#invoke('repeat', id, node);
    const response = await transact(this.#workload, node, body, id);
    if (response.type === 'ok') complete({ type: 'ok', value: response.body?.repeated === true });
    else if (['CONDITION_FAILED', 'IDEMPOTENCY_KEY_REUSED'].includes(response.error))
      complete({ type: 'ok', value: response.error });
    else complete(outcomeOf(response));
  }

  #invoke(f: string, value: unknown, at?: string): (completion: Completion) => void {
    return this.#recorder.invoke(this.#recorder.newProcess(), { f, key: this.#key, value, at });
  }

  #anyNode(): string {
    return this.#random.pick(this.#workload.world.nodes);
  }
}

function transact(
  { world, access, requestMs }: Reach,
  node: string,
  body: object,
  id?: string,
): Promise<RequestResult> {
  const url = `${world.url(node)}/namespaces/${access.strong}/transaction`;
  return send({ method: 'POST', url, headers: { 'idempotency-key': id }, body }, requestMs);
}

function incrementsOf({ from, to, amount }: Transfer): readonly object[] {
  return [
    { op: 'increment', key: from, increment: -amount, min: 0 },
    { op: 'increment', key: to, increment: amount },
  ];
}

function getOf(key: string): object {
  return { op: 'get', key };
}

function resultsOf({ body }: { readonly body: Record<string, unknown> | undefined }): readonly Result[] {
  return body?.results as readonly Result[];
}

function outcomeOf(response: RequestResult): Completion {
  return response.type === 'ok' ? { type: 'ok' } : { type: response.type, error: response.error };
}
