// The Redis pub/sub commands. `keylessCommand` takes a command's arity, as in Redis: -2 means at least two words. Work
// wrapped in `exclusiveWork` runs while no other command of its connection does. `onCopies` is the variant that runs
// inside a transaction or script, whose uncommitted state is `copies`.

import { mapWithPauses } from '@meridian/core/base/coroutine';
import type { Channel, CountRequest } from '../../node/service/channels.ts';
import { isKeyEventTopic } from '../channels/key-events.ts';
import { subscriptionsOf, type TopicKind } from '../channels/subscriptions.ts';
import type { Client } from '../client.ts';
import { type CommandWork, exclusiveWork, fixedReplyWork } from '../execution/work.ts';
import type { WorkingCopies } from '../execution/working-copies.ts';
import { ReplyOutput } from '../protocol/output.ts';
import { RedisError, type Reply, rejection, unsupported } from '../protocol/replies.ts';
import { detachedCopy } from '../protocol/values.ts';
import { type Command, type Commands, keylessCommand, quoted, wrongArity } from './command.ts';
import { compileGlob, compileNameMatcher } from './glob.ts';

/** The empty reply of a command that has already pushed its confirmations. */
const EMPTY_REPLY = new ReplyOutput();

function subscribeCommand(kind: TopicKind): Command {
  return keylessCommand(-2, (names, client) =>
    exclusiveWork(async () => {
      await subscriptionsOf(client).subscribe(kind, names);
      return EMPTY_REPLY;
    }),
  );
}

function unsubscribeCommand(kind: TopicKind): Command {
  return keylessCommand(-1, (names, client) =>
    exclusiveWork(async () => {
      await client.budget.queue.run(subscriptionsOf(client).unsubscribe(kind, names));
      return EMPTY_REPLY;
    }),
  );
}

/** Publishing waits for the connection's earlier commands to finish, because a message often announces that a key has changed. */
function publishCommand(kind: Channel['kind']): Command {
  return keylessCommand(3, ([name = '', message = ''], client) => {
    const { user, options } = client;
    const { channels } = client.keyspace().service;
    // Copy the name, because a slice would keep the whole input buffer in memory while the message is queued for another node.
    const channel = { kind, name: detachedCopy(name) };
    if (isKeyEventTopic(channel))
      throw unsupported(
        'publish of key events',
        'Clients cannot publish to the channels of keyspace notifications. Use another channel.',
      );
    const body = Buffer.from(message, 'latin1');
    const run = (): number | Promise<number> => channels.publish(user, channel, body, options);
    // In a transaction or script, the reply counts the subscribers now, and the message is sent after the commit.
    const onCopies = (copies: WorkingCopies): number => {
      countPendingMessage(client, copies, name.length + body.length);
      const receivers = channels.reach(user, channel, options);
      copies.afterCommit(() => publishOrLog(client, run));
      return receivers;
    };
    return { ...exclusiveWork(run), onCopies };
  });
}

/** The memory overhead that is counted for each message that waits for its transaction or script to commit. */
const PENDING_MESSAGE_BYTES = 256;
const pendingMessageBytes = new WeakMap<WorkingCopies, number>();

/** Limits the bytes that one transaction or script may publish, because even a short script can publish in a loop. @throws RedisError */
function countPendingMessage({ frontEnd }: Client, copies: WorkingCopies, bytes: number): void {
  const { commandBytesMax } = frontEnd.limits;
  const sum = (pendingMessageBytes.get(copies) ?? 0) + PENDING_MESSAGE_BYTES + bytes;
  if (sum > commandBytesMax)
    throw rejection(
      'VALUE_TOO_LARGE',
      `A transaction or a script may publish at most ${commandBytesMax} bytes. Publish fewer or smaller messages at once.`,
    );
  pendingMessageBytes.set(copies, sum);
}

/**
 * Publishes a message after the commit. A failure is only logged, because a committed transaction or script must not reply with an error.
 */
async function publishOrLog(client: Client, publish: () => unknown): Promise<void> {
  try {
    await publish();
  } catch (thrown) {
    const { requestId } = client.options;
    client.frontEnd.log.warn(
      { event: 'redis.publish_failed', requestId, reason: client.toErrorReply(thrown).message },
      'a transaction committed, but one of its pub/sub messages could not be published and is lost',
    );
  }
}

type PubsubSubcommand = (args: readonly string[], client: Client, name: string) => CommandWork;

/** Counts the subscribers per topic: of the requested `names`, or else of all topics with the prefix `start`. */
function countSubscribers(client: Client, request: CountRequest): Promise<ReadonlyMap<string, number>> {
  return client.keyspace().service.channels.count(client.user, request, client.options);
}

function listChannelsSubcommand(kind: TopicKind): PubsubSubcommand {
  return ([pattern = '*', ...more], client, name) => {
    if (more.length > 0)
      throw new RedisError(`ERR unknown subcommand or wrong number of arguments for ${quoted(name)}. Try PUBSUB HELP.`);
    return exclusiveWork(async () => {
      const subscriberCounts = await countSubscribers(client, {
        kind,
        names: undefined,
        start: compileNameMatcher(pattern).prefix,
      });
      return client.budget.queue.run(compileGlob(pattern).filterMatching([...subscriberCounts.keys()]));
    });
  };
}

function countSubscribersSubcommand(kind: TopicKind): PubsubSubcommand {
  return (names, client) =>
    exclusiveWork(async () => {
      const subscriberCounts = await countSubscribers(client, { kind, names, start: '' });
      return (
        await client.budget.queue.run(mapWithPauses(names, (name): Reply[] => [name, subscriberCounts.get(name) ?? 0]))
      ).flat();
    });
}

const PUBSUB_SUBCOMMANDS: ReadonlyMap<string, PubsubSubcommand> = new Map([
  ['channels', listChannelsSubcommand('channel')],
  ['numsub', countSubscribersSubcommand('channel')],
  [
    'numpat',
    (args, client) => {
      if (args.length > 0) throw wrongArity('pubsub|numpat');
      return exclusiveWork(
        async () => (await countSubscribers(client, { kind: 'pattern', names: undefined, start: '' })).size,
      );
    },
  ],
  ['shardchannels', listChannelsSubcommand('shard')],
  ['shardnumsub', countSubscribersSubcommand('shard')],
  ['help', () => fixedReplyWork([...PUBSUB_SUBCOMMANDS.keys()].map((name) => `PUBSUB ${name.toUpperCase()}`))],
]);

export const PUBSUB_COMMANDS: Commands = {
  publish: publishCommand('channel'),
  subscribe: subscribeCommand('channel'),
  unsubscribe: unsubscribeCommand('channel'),
  psubscribe: subscribeCommand('pattern'),
  punsubscribe: unsubscribeCommand('pattern'),
  spublish: publishCommand('shard'),
  ssubscribe: subscribeCommand('shard'),
  sunsubscribe: unsubscribeCommand('shard'),
  pubsub: {
    ...keylessCommand(-2, ([name = '', ...args], client) => {
      const subcommand = PUBSUB_SUBCOMMANDS.get(name.toLowerCase()) as PubsubSubcommand;
      return subcommand(args, client, name);
    }),
    subcommands: [...PUBSUB_SUBCOMMANDS.keys()],
  },
};

const ALLOWED_WHILE_SUBSCRIBED = /^(?:[ps]?(?:un)?subscribe|ping|quit|reset)$/;

/**
 * Rejects most commands on a subscribed RESP2 connection, whose client could not distinguish their replies from messages.
 * @throws RedisError
 */
export function checkWhileSubscribed(name: string, { subcommands }: Command, [, second]: readonly string[]): void {
  if (ALLOWED_WHILE_SUBSCRIBED.test(name)) return;
  const fullName = subcommands && second !== undefined ? `${name}|${second.toLowerCase()}` : name;
  throw new RedisError(
    `ERR Can't execute ${quoted(fullName)}: only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`,
  );
}
