import {
  type ClientOptions,
  type ClusterOptions,
  type Level,
  MeridianClient,
  MeridianRequestError,
  MeridianUnreachableError,
  type ReadEntry,
} from '@meridian/client';
import { MeridianClient as BySubpath } from '@meridian/client/client';

/** Compiled in strict projects outside of this checkout, to test the types of the client package. It never runs. */
interface Cart {
  readonly items: number;
}

const one: ClientOptions = { endpoint: 'http://127.0.0.1:8001' };
const several: ClusterOptions = { endpoints: ['http://127.0.0.1:8001', 'http://127.0.0.1:8002'], timeoutMs: 5_000 };
const consistency: Level = 'session';

export async function itemsOf(key: string, signal: AbortSignal): Promise<number | undefined> {
  const client = new MeridianClient(several);
  for await (const { value } of client.list<Cart>({ prefix: key, values: true })) if (value) return value.items;
  const entry = await client.get<Cart>(key, { consistency, signal });
  return entry?.value.items;
}

export async function untold(key: string): Promise<number | undefined> {
  const entry = await new MeridianClient(one).get(key);
  // @ts-expect-error: without a type nothing is known of a value
  return entry?.value;
}

// @ts-expect-error: a client needs a node
export const nowhere = () => new MeridianClient({ namespace: 'carts' });

/** A fake client, as in the tests of a program that does not use value types. */
export const fake: Pick<MeridianClient, 'get'> = {
  get: async (key: string): Promise<ReadEntry | undefined> => new BySubpath(one).get(key),
};

export class Counted extends BySubpath {
  count = 0;

  override async get(key: string): Promise<ReadEntry | undefined> {
    this.count += 1;
    return super.get(key);
  }
}

export function adviceOn(error: unknown): string {
  if (error instanceof MeridianUnreachableError) return error.wasSent ? 'check' : 'retry';
  return error instanceof MeridianRequestError ? error.retry : 'unknown';
}
