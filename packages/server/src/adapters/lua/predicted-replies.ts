// Predicts the replies to a Lua script's Redis commands, so that the script can continue without waiting for them.
// If a real reply turns out to differ, the script is rerun with that reply.

/** The usual reply in RESP, the Redis protocol, by command name. */
const PREDICTED_REPLIES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    '+OK\r\n': 'hmset mset psetex set setex',
    ':1\r\n': 'del expire expireat hdel hincrby hset incr incrby persist pexpire pexpireat sadd setnx srem unlink',
  }).flatMap(([reply, names]) => names.split(' ').map((name) => [name, reply] as const)),
);

/**
 * Returns the most likely reply to a command, with which a script continues speculatively, or '' if there is no good prediction.
 * The predictions are fixed, because predictions learned from the replies to earlier scripts could leak other clients' data.
 */
export function predictedReplyFor([name = '']: readonly string[]): string {
  return PREDICTED_REPLIES.get(name.toLowerCase()) ?? '';
}
