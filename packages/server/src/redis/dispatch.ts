import { isCoroutine } from '@meridian/core/base/coroutine';
import { overloadedError } from '../admission/request-queue.ts';
import type { Client } from './client.ts';
import { checkWhileSubscribed } from './commands/channels.ts';
import { resolveCommand } from './commands/table.ts';
import { abortTransactionIfOpen, queueInTransaction } from './commands/transactions.ts';
import type { Pipeline } from './execution/pipeline.ts';
import { type CommandWork, EXCLUSIVE, fixedReplyWork } from './execution/work.ts';
import { RedisError } from './protocol/replies.ts';

/**
 * Validates an incoming Redis command, and returns the work that will execute it. For an invalid or rejected command,
 * the work only replies with the error that an HTTP request would also get. This function never throws or rejects.
 * It returns a promise if there are too many arguments to check synchronously, or if the command must
 * wait for the `earlierCommands`. No further command may be dispatched meanwhile.
 * `isOverloaded`: the node has no capacity for commands on keys.
 */
export function dispatch(
  client: Client,
  command: readonly string[] | RedisError,
  isOverloaded: boolean,
  earlierCommands?: Pick<Pipeline, 'isIdle' | 'untilIdle'>,
): CommandWork | Promise<CommandWork> {
  try {
    if (command instanceof RedisError) throw command;
    const nameAndDefinition = resolveCommand(client, command);
    const { 0: name, 1: definition } = nameAndDefinition;
    if (client.isResp2Subscriber) checkWhileSubscribed(name, definition, command);
    const queuedReply =
      client.transaction && queueInTransaction(client, client.transaction, nameAndDefinition, command);
    if (queuedReply) return queuedReply;
    // A command that changes the client's namespace or permissions waits, because unfinished commands may read them.
    if (definition.changesKeyspace && earlierCommands?.isIdle === false)
      return earlierCommands.untilIdle().then(() => dispatch(client, command, isOverloaded, earlierCommands));
    const planning = definition.plan(command.slice(1), client);
    const work = isCoroutine(planning) ? client.budget.queue.run(planning) : planning;
    if (work instanceof Promise)
      return work.then(
        (plannedWork) => admitOrReject(client, plannedWork, isOverloaded),
        (thrown: unknown) => errorReplyFor(client, command, thrown),
      );
    // `MULTI` is always admitted. If it were rejected, the following commands would run outside a transaction.
    return name === 'multi' ? work : admitOrReject(client, work, isOverloaded);
  } catch (thrown) {
    return errorReplyFor(client, command, thrown);
  }
}

function errorReplyFor(client: Client, command: readonly string[] | RedisError, thrown: unknown): CommandWork {
  abortTransactionIfOpen(client, command instanceof RedisError ? '' : (command[0] as string));
  return admitOrReject(client, fixedReplyWork(client.toErrorReply(thrown)), false);
}

/** Returns `work`, or an error reply in its place if the node is overloaded or the client is over its rate limit. */
function admitOrReject(client: Client, work: CommandWork, isOverloaded: boolean): CommandWork {
  // `EXCLUSIVE` marks a command that lists no keys, and that must not overlap with the connection's other commands.
  const keyCount = work.keys === EXCLUSIVE ? 0 : work.keys.length;
  if (isOverloaded && keyCount > 0) {
    client.frontEnd.rejectedForLoad += 1;
    return fixedReplyWork(client.toErrorReply(overloadedError()));
  }
  const rejection = countAgainstRateLimits(client, Math.max(1, keyCount));
  return rejection ? fixedReplyWork(client.toErrorReply(rejection)) : work;
}

/** Counts a command against the rate limits, as one request per key. Returns the error if a limit is exceeded. */
function countAgainstRateLimits(client: Client, count: number): Error | undefined {
  const { requestLimits } = client.frontEnd;
  if (!requestLimits) return undefined;
  const { address } = client.options;
  const identity = client.isLoggedIn ? client.keyspace().service.client : undefined;
  const exceededLimit =
    (address === undefined ? undefined : requestLimits.chargeAddress(address, count)) ??
    (identity && requestLimits.chargeClient(identity, count));
  return exceededLimit && requestLimits.reject(exceededLimit, client.options);
}
