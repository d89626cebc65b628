// Sends the calls of this run as steps on several keys: through the Redis port, or to `severalKeys`.

import { isErrorCode, MeridianError } from '@meridian/core/base/errors';
import { DELETE } from '@meridian/core/record/mutation';
import type { KeyReadResult } from '@meridian/server/node/service/key-values';
import type { RequestOptions } from '@meridian/server/node/service/request';
import type { KeysUpdater, KeyUpdateWrite, SeveralKeysService } from '@meridian/server/node/service/several-keys';
import type { FrontEnds, Reply } from '../mixed/operation.ts';
import type { Answer, Step } from './serializability.ts';

type Redis = FrontEnds['redis'];

/** How long a value lives that `expires`. */
export const TTL_MS = 400;

function commandOf(step: Step): readonly string[] {
  const { key, op } = step;
  if (op === 'add') return ['INCRBY', key, String(step.amount)];
  if (op === 'put') return ['SET', key, String(step.value), ...(step.expires ? ['PX', String(TTL_MS)] : [])];
  return [op === 'delete' ? 'DEL' : 'GET', key];
}

/** @throws MeridianError with the code of an error reply */
function checked(reply: Reply): Reply {
  if (Array.isArray(reply)) return reply.map(checked);
  if (typeof reply !== 'string' || !/^-[A-Z]/.test(reply)) return reply;
  const code = reply.slice(1);
  throw isErrorCode(code) ? new MeridianError(code, 'The Redis port has refused it.') : new Error(reply);
}

function toReadResult(steps: readonly Step[], reply: Reply): readonly (number | null)[] {
  const replies = checked(reply) as readonly Reply[];
  return steps.map(({ op }, at) =>
    (op === 'get' || op === 'add') && replies[at] !== null ? Number(replies[at]) : null,
  );
}

function queued(steps: readonly Step[]): readonly (readonly string[])[] {
  return [['MULTI'], ...steps.map(commandOf), ['EXEC']];
}

/** Redis has no increment with a lower bound. */
export function withoutBound(step: Step): Step {
  return step.op === 'add' ? { ...step, min: undefined } : step;
}

/** Uses `MGET` or `MSET` where one of them says the same as `MULTI`. */
export async function sendToRedis(redis: Redis, steps: readonly Step[]): Promise<Answer> {
  if (steps.every(({ op }) => op === 'get'))
    return toReadResult(steps, await redis(['MGET', ...steps.map(({ key }) => key)]));
  if (!steps.every((step) => step.op === 'put' && !step.expires))
    return toReadResult(steps, await redis(...queued(steps)));
  checked(await redis(['MSET', ...steps.flatMap((step) => commandOf(step).slice(1))]));
  return steps.map(() => null);
}

/** Watches the keys and reads them. Returns the checks that `EXEC` then stands for. */
export async function watch(redis: Redis, keys: readonly string[]): Promise<readonly Step[]> {
  checked(await redis(['WATCH', ...keys]));
  const checks: Step[] = [];
  for (const key of keys) {
    const value = checked(await redis(['GET', key]));
    checks.push({ op: 'check', key, value: value === null ? null : Number(value), etag: '' });
  }
  return checks;
}

/**
 * Returns the reply to the writes. `EXEC` may also give up for a change that no value shows, so that tells nothing.
 * @throws MeridianError that promises that nothing was done, if it has given up
 */
export async function execute(redis: Redis, writes: readonly Step[]): Promise<readonly (number | null)[]> {
  const reply = await redis(...queued(writes));
  if (reply === null) throw new MeridianError('RATE_LIMITED', 'A watched key has changed.');
  return toReadResult(writes, reply);
}

/** Each step must have a key of its own. */
export function sendToService(
  service: SeveralKeysService,
  namespace: string,
  steps: readonly Step[],
  options: RequestOptions,
): Promise<Answer> {
  const updater: KeysUpdater<Answer> = {
    decide: async (found) => {
      const after = steps.map((step, at) => numberAfter(step, found[at] as KeyReadResult));
      const isRejected = steps.some((step, at) => step.op === 'add' && Number(after[at]) < (step.min ?? -Infinity));
      return isRejected ? { result: 'refused', writes: [] } : { result: after, writes: steps.flatMap(writesOf) };
    },
  };
  return service.update(namespace, { read: steps.map(({ key }) => key) }, updater, options);
}

function numberAfter(step: Step, { values: [winner] }: KeyReadResult): number | null {
  const present = winner ? Number(Buffer.from(winner.body).toString()) : null;
  if (step.op === 'add') return (present ?? 0) + step.amount;
  return step.op === 'get' ? present : null;
}

function writesOf(step: Step): readonly KeyUpdateWrite[] {
  const { key, op } = step;
  if (op === 'add') return [{ key, edits: [{ kind: 'increment', by: String(step.amount) }] }];
  if (op !== 'put') return op === 'delete' ? [{ key, mutation: DELETE }] : [];
  const ttlSeconds = step.expires ? TTL_MS / 1_000 : null;
  const value = { body: Buffer.from(String(step.value)), contentType: 'application/json', ttlSeconds };
  return [{ key, mutation: { kind: 'put', value } }];
}
