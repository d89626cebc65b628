import type { Coroutine } from '@meridian/core/base/coroutine';
import { isErrorCode } from '@meridian/core/base/errors';
import { inThreadLua } from '@meridian/server/adapters/lua/in-thread-lua.testing';
import { PauseDetector } from '@meridian/server/admission/pauses';
import type { MeridianNode } from '@meridian/server/node/node';
import type { RequestOptions } from '@meridian/server/node/service/request';
import type { Log } from '@meridian/server/ports/log';
import type { Random } from '@meridian/server/ports/random';
import { ByteSemaphore } from '@meridian/server/redis/byte-semaphore';
import { Client } from '@meridian/server/redis/client';
import { dispatch } from '@meridian/server/redis/dispatch';
import { PerKeySerializer } from '@meridian/server/redis/execution/per-key-serializer';
import { Pipeline } from '@meridian/server/redis/execution/pipeline';
import { runAndEncodeReply } from '@meridian/server/redis/execution/work';
import { FairLruCache } from '@meridian/server/redis/fair-lru-cache';
import { RESP_LIMITS } from '@meridian/server/redis/limits';
import { ReplyOutput } from '@meridian/server/redis/protocol/output';
import { encodeReply, type SingleReply } from '@meridian/server/redis/protocol/replies';
import { Statistics } from '@meridian/server/redis/statistics';
import type { FrontEnds, Reply } from './operation.ts';

const SETTINGS = { valueBytesMax: 1024 * 1024, connectionsMax: 1, connectionsPerAddressMax: 1, queueMsMax: 0 };

/** Only connections look at it, and there are none here. */
const NO_PAUSES = new PauseDetector(0);
NO_PAUSES.close();

/** Takes the place of a client's `WorkQueue`, which shares the CPU by the real clock. */
const AT_ONCE = {
  isBusy: false,
  call: (task: () => unknown) => task(),
  run: (work: Coroutine<unknown>) => {
    for (;;) {
      const next = work.next();
      if (next.done) return next.value;
    }
  },
};

const THROWING: Log = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: (fields) => {
    throw 'err' in fields ? fields.err : new Error(JSON.stringify(fields));
  },
};

/** A new connection to the real table of commands, without a socket. */
export function connectToRedis(
  node: MeridianNode,
  random: Random,
  namespace: string,
  { requestId, timeoutMs }: RequestOptions,
  isPipeline = false,
): FrontEnds['redis'] {
  const limits = { ...RESP_LIMITS, ...SETTINGS, operationTimeoutMs: timeoutMs };
  const frontEnd = {
    access: node.access,
    requestLimits: undefined,
    clock: node.clusterClock,
    random,
    lua: inThreadLua,
    log: THROWING,
    version: 'simulated',
    limits,
    pauses: NO_PAUSES,
    memory: new ByteSemaphore(limits.workingBytesMax),
    cursors: new FairLruCache(limits.cursorsMax),
    scripts: new FairLruCache(limits.scriptsMax),
    keyDiscoverySerializer: new PerKeySerializer(),
    unsupportedCommandCounts: new Map(),
    statistics: new Statistics(),
    loggedRejections: new Set<string>(),
    rejectedForLoad: 0,
  };
  const client = new Client(frontEnd, 1, { requestId });
  Object.assign(client.budget, { queue: AT_ONCE });
  client.logIn(namespace, '');
  return async (...commands) => {
    await client.identify();
    if (isPipeline) {
      const { promise: failed, reject } = Promise.withResolvers<never>();
      const pipeline = new Pipeline(client, () => undefined, reject);
      for (const command of commands) pipeline.add(await dispatch(client, command, false), 0, true);
      pipeline.startWaitingCommands();
      if (!pipeline.isIdle) await Promise.race([pipeline.untilIdle(), failed]);
      const lines = linesOf(pipeline.readyReplies);
      return commands.map(() => parse(lines));
    }
    let reply: SingleReply = null;
    for (const command of commands) reply = await runAndEncodeReply(client, await dispatch(client, command, false));
    return parse(linesOf(reply));
  };
}

/** No value of the simulator has a line break. */
function linesOf(reply: SingleReply): string[] {
  const output = new ReplyOutput();
  encodeReply(reply, 2, output);
  let sent = '';
  while (output.bytes > 0) {
    const part = output.take();
    sent += typeof part === 'string' ? part : Buffer.from(part).toString('latin1');
  }
  return sent.split('\r\n');
}

/** Errors get the codes of the service. Those that only Redis has are `-ERR`, unless they say that a step was not run. */
function parse(lines: string[]): Reply {
  const line = lines.shift() ?? '';
  if (line === '$-1' || line === '*-1') return null;
  if (line.startsWith('$')) return lines.shift() ?? '';
  if (line.startsWith(':')) return Number(line.slice(1));
  if (line.startsWith('*')) return Array.from({ length: Number(line.slice(1)) }, () => parse(lines));
  if (line.startsWith('-WRONGTYPE')) return '-WRONG_TYPE';
  if (/^-(?:UNSUPPORTED|EXECABORT) /.test(line)) return line.slice(0, line.indexOf(' '));
  return line.startsWith('-') ? `-${line.slice(1).split(/:? /, 2).find(isErrorCode) ?? 'ERR'}` : line;
}
