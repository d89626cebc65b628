import type { HttpAnswer, HttpRequest, Sender } from './connection.ts';
import { MeridianUnreachableError } from './errors.ts';
import { outcomeOfAnswer, repeatedEffectOf } from './retries.ts';

/**
 * Marks the failure of a write that may have been applied, with the idempotency key by which the caller can finish it. A proxy's 503 is such
 * a failure too, although its status invites a retry.
 */
export function withDoubtsNamed(sender: Sender): Sender {
  return {
    get endpoint() {
      return sender.endpoint;
    },
    send: async (request) => {
      if (repeatedEffectOf(request) === 'none') return sender.send(request);
      const idempotencyKey = request.headers?.['idempotency-key'];
      const doubt = idempotencyKey === undefined ? {} : { idempotencyKey };
      try {
        const answer = await sender.send(request);
        return outcomeOfAnswer(answer) === 'unknown' ? { ...answer, doubt } : answer;
      } catch (error) {
        throw isLost(error) ? Object.assign(error, doubt) : error;
      }
    },
  };
}

/**
 * For a client of one endpoint, which is often a load balancer: sends a write with an idempotency key once more if its outcome is unknown
 * and time is left. Only a success settles that, because the first request may still be applied after a refusal of the second.
 */
export function withSecondTry(sender: Sender, defaultTimeoutMs: number): Sender {
  return {
    endpoint: sender.endpoint,
    send: async (request) => {
      if (!isRepeatable(request)) return sender.send(request);
      const deadlineMs = performance.now() + (request.timeoutMs ?? defaultTimeoutMs);
      const first = sender.send(request);
      if (!(await first.then((answer) => outcomeOfAnswer(answer) === 'unknown', isLost))) return first;
      const timeoutMs = deadlineMs - performance.now();
      if (timeoutMs <= 0) return first;
      const second: HttpAnswer | undefined = await sender.send({ ...request, timeoutMs }).catch(() => undefined);
      if (second && second.status < 400) return second;
      request.signal?.throwIfAborted();
      return first;
    },
  };
}

/** A caller with `onDoubt` repeats its requests itself. */
function isRepeatable(request: HttpRequest): boolean {
  return request.headers?.['idempotency-key'] !== undefined && repeatedEffectOf(request) === 'same' && !request.onDoubt;
}

function isLost(error: unknown): error is MeridianUnreachableError {
  return error instanceof MeridianUnreachableError && error.wasSent;
}
