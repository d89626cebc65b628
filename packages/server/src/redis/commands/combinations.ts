// The Redis commands that operate on several sets, such as `SUNION`, `SINTERSTORE` and `SMOVE`. They run atomically on
// *working copies*: in-memory copies of their keys, which are committed together. If that is impossible, the read-only
// commands read their sets one by one. A working copy has no `type` if its key does not exist. An `arity` of -3 means
// at least three words, as in Redis.

import { type Coroutine, eachWithPauses } from '@meridian/core/base/coroutine';
import type { Client } from '../client.ts';
import { runAtomicStep } from '../execution/atomic-batch.ts';
import { ReplySizeTracker } from '../execution/gathering.ts';
import { atomicallyOr, atomicUpdateWork, readKeyWork, runKeyByKey } from '../execution/work.ts';
import type { WorkingCopies } from '../execution/working-copies.ts';
import type { WorkingCopy } from '../execution/working-copy.ts';
import { type Reply, rejection } from '../protocol/replies.ts';
import { type Command, type Commands, multiKeyCommand, twoKeyCommand } from './command.ts';
import { addFields } from './hashes.ts';

type SetOperation = 'union' | 'intersection' | 'difference';

/** The approximate memory overhead per member of the result. */
const MEMBER_BYTES = 64;

export const MULTI_SET_COMMANDS: Commands = {
  sunion: combineCommand('union'),
  sinter: combineCommand('intersection'),
  sdiff: combineCommand('difference'),
  sunionstore: combineAndStoreCommand('union'),
  sinterstore: combineAndStoreCommand('intersection'),
  sdiffstore: combineAndStoreCommand('difference'),
  smove: twoKeyCommand(4, (client, from, to, [member = '']) =>
    atomicUpdateWork(client, [from, to], function* (copies) {
      const [source, target] = [copies.forKey(from), copies.forKey(to)];
      if (!source.type) return 0;
      const members = source.fields('set');
      // Throws if the target is not a set.
      if (target.type) target.fields('set');
      if (from === to || !members.has(member)) return Number(members.has(member));
      yield* addFields(target, 'set', [member]);
      return Number(members.delete(member));
    }),
  ),
};

function combineCommand(kind: SetOperation): Command {
  return multiKeyCommand('readonly', (keys, client) => {
    const onCopies = (copies: WorkingCopies): Coroutine<Reply> => combineSets(client, kind, keys, copies);
    const atomically = (): Promise<Reply> => runAtomicStep(client, keys, onCopies, { isReadOnly: true });
    return {
      keys,
      run: () => atomicallyOr(keys, atomically, (obstacle) => combineKeyByKey(client, kind, keys, obstacle)),
      onCopies,
      readOnlyKeyspace: client.keyspace(),
    };
  });
}

function combineAndStoreCommand(kind: SetOperation): Command {
  const command = multiKeyCommand('write', (keys, client) =>
    atomicUpdateWork(client, keys, function* (copies) {
      const target = copies.forKey(keys[0] as string);
      const members = [...(yield* combineSets(client, kind, keys.slice(1), copies))];
      // A result that is too large must be rejected before the old value is deleted.
      const emptyCopy = client.keyspace().createWorkingCopy(undefined, undefined, target.nowMs);
      yield* emptyCopy.ensureRoomForFields('set', members);
      target.delete();
      return yield* addFields(target, 'set', members);
    }),
  );
  return { ...command, arity: -3 };
}

function* combineSets(
  client: Client,
  kind: SetOperation,
  keys: readonly string[],
  copies: WorkingCopies,
): Coroutine<ReadonlySet<string>> {
  const result = new Combination(client, kind);
  // A repeated key changes nothing, unless it repeats the first key.
  const distinctKeys = [keys[0] as string, ...new Set(keys.slice(1))];
  try {
    for (const key of distinctKeys) yield* result.add(copies.forKey(key));
    return result.members;
  } finally {
    result.end();
  }
}

/**
 * The non-atomic fallback. `obstacle` is the error that prevented an atomic read. Each set is merged into the result as
 * soon as it is read, so only a few sets are in memory at a time.
 */
async function combineKeyByKey(
  client: Client,
  kind: SetOperation,
  keys: readonly string[],
  obstacle: unknown,
): Promise<Reply> {
  const space = client.keyspace();
  const result = new Combination(client, kind);
  try {
    await space.readWorkingCopy(keys[0] as string, (copy) => result.add(copy));
    const workOf = (key: string) => readKeyWork(space, key, (copy) => result.add(copy));
    const remainingReads = { verb: 'read', keys: keys.slice(1), workOf, combine: () => result.members } as const;
    return await runKeyByKey(client, remainingReads, obstacle);
  } finally {
    result.end();
  }
}

/** Accumulates a union, intersection or difference. Its memory is charged to the connection until `end`. */
class Combination {
  readonly members = new Set<string>();
  readonly #client: Client;
  readonly #kind: SetOperation;
  readonly #memoryAccount: ReplySizeTracker;
  #isFirst = true;

  constructor(client: Client, kind: SetOperation) {
    this.#client = client;
    this.#kind = kind;
    this.#memoryAccount = new ReplySizeTracker(client);
  }

  /** After the first set, the others may come in any order. */
  *add(copy: WorkingCopy): Coroutine<null> {
    const { members } = this;
    const set = copy.fields('set');
    // `eachWithPauses` is a loop that yields now and then, so that other clients get CPU time.
    if (this.#isFirst || this.#kind === 'union')
      yield* eachWithPauses(yield* set.names(), (member) => this.#addMember(member));
    else if (this.#kind === 'difference') yield* eachWithPauses(yield* set.names(), (member) => members.delete(member));
    else yield* eachWithPauses(members, (member) => set.has(member) || members.delete(member));
    this.#isFirst = false;
    return null;
  }

  #addMember(member: string): void {
    if (this.members.has(member)) return;
    const { unionMembersMax } = this.#client.frontEnd.limits;
    if (this.members.size >= unionMembersMax)
      throw rejection(
        'VALUE_TOO_LARGE',
        `A union may have at most ${unionMembersMax} members. Ask for fewer sets at once.`,
      );
    this.#memoryAccount.addBytes(member.length + MEMBER_BYTES);
    this.members.add(member);
  }

  end(): void {
    this.#memoryAccount.release();
  }
}
