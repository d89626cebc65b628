import type { Client } from './client.ts';
import type { Keyspace } from './keyspace.ts';
import { type Answer, RedisError, type Reply } from './replies.ts';
import type { Slot } from './slot.ts';

/** Waits for all commands before it, and all behind it wait. */
export const ALONE = Symbol('alone');

/** What a command does, once its arguments are checked. */
export interface Work {
  /** It runs after earlier commands on these keys, and beside all others. */
  readonly keys: readonly string[] | typeof ALONE;
  readonly run: () => Answer;
  /** The same on a key in memory, if all of `keys` are one. Transactions in strong namespaces need this. */
  readonly onSlot?: ((slot: Slot) => Reply) | undefined;
}

const NO_KEYS: readonly string[] = [];

export function answering(reply: Reply): Work {
  return { keys: NO_KEYS, run: () => reply, onSlot: () => reply };
}

export function alone(run: () => Answer): Work {
  return { keys: ALONE, run };
}

/** Looks at one key. */
export function reading(space: Keyspace, key: string, onSlot: (slot: Slot) => Reply): Work {
  const run = (): Answer => {
    const loaded = space.load(key);
    return loaded instanceof Promise ? loaded.then(({ slot }) => onSlot(slot)) : onSlot(loaded.slot);
  };
  return { keys: [key], run, onSlot };
}

/** Changes one key. `withoutRead` does the same in one call of the node, which is faster, and needs no other region to agree. */
export function changing(
  space: Keyspace,
  key: string,
  onSlot: (slot: Slot) => Reply,
  withoutRead?: () => Answer,
): Work {
  return { keys: [key], run: withoutRead ?? (() => space.update(key, onSlot)), onSlot };
}

/** A command on several keys, each by itself. If one fails, that is the answer. */
export function together(client: Client, parts: readonly Work[], combine: (replies: readonly Reply[]) => Reply): Work {
  const whole = (replies: readonly Reply[]): Reply => {
    const failure = replies.find((reply) => reply instanceof RedisError);
    if (!failure) return combine(replies);
    const isPartly = replies.some((reply) => !(reply instanceof RedisError));
    return isPartly ? new RedisError(`${failure.message} (The command has run for some of its other keys.)`) : failure;
  };
  return {
    keys: parts.flatMap(({ keys }) => keys as readonly string[]),
    run: () => runAll(client, parts).then(whole),
    onSlot: (slot) => combine(parts.map((part) => part.onSlot?.(slot) ?? null)),
  };
}

/** Runs work on the same key one after another, and all other work side by side. So writes of a pipeline share the syncs of the disk. */
export class KeyOrder {
  readonly #last = new Map<string, Promise<Reply>>();

  /** `start` neither throws nor rejects. */
  run(keys: readonly string[], start: () => Answer): Answer {
    const last = this.#last;
    const isFree = last.size === 0 || !keys.some((key) => last.has(key));
    const answer = isFree ? start() : Promise.all(keys.flatMap((key) => last.get(key) ?? [])).then(start);
    if (!(answer instanceof Promise)) return answer;
    for (const key of keys) last.set(key, answer);
    void answer.then(() => {
      for (const key of keys) if (last.get(key) === answer) last.delete(key);
    });
    return answer;
  }
}

/** Runs work, and turns its failure into a reply. */
export function attempt(client: Client, work: Work): Answer {
  try {
    const answer = work.run();
    return answer instanceof Promise ? answer.catch(client.failed) : answer;
  } catch (thrown) {
    return client.failed(thrown);
  }
}

/** So many parts of one command run at once. Each may read a value of the largest size. */
const AT_ONCE = 64;

/** Runs the parts of a command or a transaction, as those of a pipeline. Never rejects. */
export async function runAll(client: Client, works: readonly Work[]): Promise<readonly Reply[]> {
  const { answerBytesMax } = client.door.limits;
  const tooMuch = (): Reply =>
    new RedisError(
      `ERR VALUE_TOO_LARGE: An answer may have at most ${answerBytesMax} bytes. Ask for fewer values at once.`,
    );
  let bytes = 0;
  const counted = (reply: Reply): Reply => {
    bytes += bytesOf(reply);
    return bytes > answerBytesMax ? tooMuch() : reply;
  };
  const start = (work: Work): Answer => {
    if (bytes > answerBytesMax) return tooMuch();
    const answer = attempt(client, work);
    return answer instanceof Promise ? answer.then(counted) : counted(answer);
  };
  const order = new KeyOrder();
  const replies: Reply[] = [];
  const running: Answer[] = [];
  const finish = async (): Promise<void> => {
    for (const answer of running.splice(0)) replies.push(await answer);
  };
  for (const work of works) {
    if (work.keys === ALONE || running.length === AT_ONCE) {
      await finish();
      // Reads come without waiting, and other clients must have a turn.
      await new Promise(setImmediate);
    }
    running.push(work.keys === ALONE ? await start(work) : order.run(work.keys, () => start(work)));
  }
  await finish();
  return replies;
}

export function bytesOf(reply: Reply): number {
  if (typeof reply === 'string') return reply.length;
  if (typeof reply !== 'object' || reply === null || !(Symbol.iterator in reply)) return 0;
  let bytes = 0;
  for (const item of reply) bytes += bytesOf(item);
  return bytes;
}
