// The law: a call is applied at most once, and its response is accurate. Each call gets a key that nobody else writes, so no conflict is
// real.

import { isDeepStrictEqual } from 'node:util';
import { MeridianRequestError, MeridianUnreachableError } from '@meridian/client/api/errors';
import type { MeridianClient } from '@meridian/client/client';
import { mayBeApplied } from '@meridian/client/http/outcomes';
import { expect } from 'vitest';
import { freshName, STRONG } from './proxied-cluster.ts';

export interface SingleWrite {
  readonly name: string;
  readonly namespace: string;
  /** The key's value before the call, and after it has been applied once. */
  readonly values: readonly [unknown, unknown];
  /** Makes the call, and checks what it returns. `etag` is that of the value before. */
  call(client: MeridianClient, key: string, etag: string | undefined): Promise<unknown>;
}

const addOne = (count = 0) => count + 1;

const IN_BOTH_MODES: readonly Omit<SingleWrite, 'namespace'>[] = [
  {
    name: 'update',
    values: [0, 1],
    call: async (client, key) => expect((await client.update<number>(key, addOne, { whole: true })).value).toBe(1),
  },
  {
    name: 'update of a field',
    values: [{ seats: 0 }, { seats: 1 }],
    call: (client, key) =>
      client.update<{ seats: number }>(key, (hall) => ({ seats: addOne(hall?.seats) }), { merge: 'fields' }),
  },
  { name: 'create', values: [undefined, 1], call: (client, key) => client.create(key, 1) },
  { name: 'increment', values: [0, 1], call: async (client, key) => expect(await client.increment(key)).toBe(1) },
];

const ONLY_STRONG: readonly Omit<SingleWrite, 'namespace'>[] = [
  { name: 'conditional put', values: [0, 1], call: (client, key, ifMatch) => client.put(key, 1, { ifMatch }) },
  {
    name: 'conditional delete',
    values: [0, undefined],
    call: async (client, key, ifMatch) => expect((await client.delete(key, { ifMatch })).existed).toBe(true),
  },
  {
    name: 'transaction',
    values: [0, 1],
    call: (client, key) => client.transaction(async (tx) => tx.put(key, addOne(await tx.get<number>(key)))),
  },
  {
    // A lock that is rejected because of its own first copy would be LOCK_BUSY.
    name: 'increment under a lock',
    values: [0, 1],
    call: (client, key) => client.lock(`lock:${key}`, { waitMs: 0, ttlSeconds: 120 }, () => client.increment(key)),
  },
];

export const SINGLE_WRITES: readonly SingleWrite[] = [
  ...[...IN_BOTH_MODES, ...ONLY_STRONG].map((write) => ({ ...write, namespace: STRONG })),
  ...IN_BOTH_MODES.map((write) => ({ ...write, namespace: 'default' })),
];

const KEY_ENDS = ['', '/7', '//7', '/../7'];
let trials = 0;

/** One call on a fresh key. */
export class Trial {
  readonly #write: SingleWrite;
  readonly #key = freshName() + KEY_ENDS[Math.floor(trials++ / 5) % KEY_ENDS.length];
  #etag: string | undefined;
  error: unknown;

  constructor(write: SingleWrite) {
    this.#write = write;
  }

  /** `clientIn` gives a client of a namespace. */
  async prepare(clientIn: (namespace: string) => MeridianClient): Promise<void> {
    const { namespace, values } = this.#write;
    if (values[0] !== undefined) this.#etag = (await clientIn(namespace).put(this.#key, values[0])).head.etag;
  }

  async run(clientIn: (namespace: string) => MeridianClient): Promise<void> {
    await this.#write.call(clientIn(this.#write.namespace), this.#key, this.#etag).catch((error: unknown) => {
      this.error = error;
    });
  }

  /** Says how the call has broken the law, if it has. */
  async breach(client: MeridianClient): Promise<string | undefined> {
    const { name, namespace, values } = this.#write;
    const entry = await client.get(this.#key, { namespace });
    const { error } = this;
    const isOutage =
      error instanceof MeridianUnreachableError || (error instanceof MeridianRequestError && error.status >= 500);
    const allowed = error === undefined ? [values[1]] : !isOutage ? [] : mayBeApplied(error) ? values : [values[0]];
    if (!entry?.conflict && allowed.some((value) => isDeepStrictEqual(value, entry?.value))) return undefined;
    const response = error instanceof Error ? error.message : 'success';
    const found = JSON.stringify(entry?.siblings?.map(({ value }) => value) ?? entry?.value);
    return `${name} of ${this.#key} in ${namespace}: ${response}, and the key has ${found}`;
  }
}
