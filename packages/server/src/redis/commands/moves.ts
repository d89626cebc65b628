import { NotAtomic } from '../../node/service/several-keys.ts';
import type { Reserve } from '../budget.ts';
import type { Client } from '../client.ts';
import { runAtomicStep } from '../execution/atomic-batch.ts';
import { atomicUpdateWork, type CommandWork } from '../execution/work.ts';
import type { WorkingCopies } from '../execution/working-copies.ts';
import { type Keyspace, succeedsUnless } from '../keyspace.ts';
import { OK, RedisError, type Reply, unsupported } from '../protocol/replies.ts';
import { type Commands, syntaxError, twoKeyCommand } from './command.ts';
import { parseInt64 } from './numbers.ts';

/**
 * The commands that move or copy a value to another key. They edit in-memory working `copies` of both keys, which are
 * committed together. A working copy has no `type` if its key does not exist. A command's number is its arity, as in
 * Redis: -3 means at least three words.
 */
export const RENAME_AND_COPY_COMMANDS: Commands = {
  rename: twoKeyCommand(3, planRename),
  renamenx: twoKeyCommand(3, (client, from, to) =>
    atomicUpdateWork(client, [from, to], (copies) => {
      if (!copies.forKey(from).type) throw noSuchKey();
      if (copies.forKey(to).type) return 0;
      move(copies, from, to);
      return 1;
    }),
  ),
  copy: twoKeyCommand(-3, (client, from, to, options) => {
    const mayReplace = parseCopyOptions(client, options);
    if (from === to) throw new RedisError('ERR source and destination objects are the same');
    return atomicUpdateWork(client, [from, to], (copies) => {
      const [source, target] = [copies.forKey(from), copies.forKey(to)];
      if (!source.type || (target.type && !mayReplace)) return 0;
      target.copyFrom(source);
      return 1;
    });
  }),
};

/**
 * `RENAME`. It changes in-memory working copies of both keys, and commits them as one atomic step. If the step is
 * impossible, it falls back to `copyAndDelete`, unless the reason is that the keys are on different stores.
 */
function planRename(client: Client, from: string, to: string): CommandWork {
  const space = client.keyspace();
  const onCopies = (copies: WorkingCopies): Reply => {
    if (!copies.forKey(from).type) throw noSuchKey();
    if (from !== to) move(copies, from, to);
    return OK;
  };
  const run = async (): Promise<Reply> => {
    if (from === to) return runAtomicStep(client, [from], onCopies, { isReadOnly: true });
    space.checkAhead('write', to);
    space.checkAhead('delete', from);
    // The target is overwritten without being read. The obstacle `placement` means keys on different stores.
    return runAtomicStep(client, [from], onCopies, { replaced: [to] }).catch((thrown: unknown) => {
      if (!(thrown instanceof NotAtomic) || thrown.obstacle === 'placement') throw thrown;
      return space.runNonAtomic('rename', thrown, () =>
        space.budget.withMemory((reserve) => copyAndDelete(space, from, to, reserve)),
      );
    });
  };
  return { keys: [from, to], run, onCopies, needsOneStore: true };
}

function move(copies: WorkingCopies, from: string, to: string): void {
  copies.forKey(to).copyFrom(copies.forKey(from));
  copies.forKey(from).delete();
}

/**
 * A non-atomic rename, for values that are too large for one atomic step. The new key is written first, so that a
 * failure loses no data. If another client writes the old key meanwhile, that write is kept.
 */
async function copyAndDelete(space: Keyspace, from: string, to: string, reserve: Reserve): Promise<Reply> {
  const { value, context } = await space.readWithinReservation(from, reserve, (copy, head) => {
    if (!copy.type) throw noSuchKey();
    return { value: copy.value(), context: head.context };
  });
  await space.put(to, value);
  // The delete is conditional on the `context` that was read. `succeedsUnless` ignores the error for a failed
  // condition.
  await succeedsUnless(space.delete(from, context), 'CONDITION_FAILED');
  return OK;
}

/** Parses the options of `COPY`, and returns whether `REPLACE` is among them. */
function parseCopyOptions({ database }: Client, options: readonly string[]): boolean {
  let mayReplace = false;
  for (let at = 0; at < options.length; at++) {
    const word = (options[at] as string).toLowerCase();
    if (word === 'replace') mayReplace = true;
    else if (word !== 'db' || at + 1 === options.length) throw syntaxError();
    else if (parseInt64(options[++at] as string) !== BigInt(database))
      throw unsupported(
        'copy',
        'COPY cannot copy a key to another database. Read the key, and write it to the other database.',
      );
  }
  return mayReplace;
}

function noSuchKey(): RedisError {
  return new RedisError('ERR no such key');
}
