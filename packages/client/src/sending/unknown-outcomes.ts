// Handles writes whose response was lost, so that the client cannot know whether they were applied. Such an unknown
// outcome is called a *doubt*. A `Sender` is any layer of the client that sends a request and returns its response.

import { MeridianUnreachableError } from '../api/errors.ts';
import type { Sender } from '../http/messages.ts';
import { outcomeOfResponse, repeatedEffectOf } from '../http/outcomes.ts';

/**
 * Wraps a sender to mark failed writes whose outcome is unknown, attaching the idempotency key with which the caller can
 * retry. A proxy's 503 is such a failure too, although its status suggests that a retry is safe.
 */
export function withUnknownOutcomeErrors(sender: Sender): Sender {
  return {
    get endpoint() {
      return sender.endpoint;
    },
    send: async (request) => {
      // A read needs no marking. It is recognized by the effect of sending it twice, which is `none`.
      if (repeatedEffectOf(request) === 'none') return sender.send(request);
      const idempotencyKey = request.headers?.['idempotency-key'];
      const doubt = idempotencyKey === undefined ? {} : { idempotencyKey };
      try {
        const response = await sender.send(request);
        return outcomeOfResponse(response) === 'unknown' ? { ...response, doubt } : response;
      } catch (error) {
        throw isResponseLost(error) ? Object.assign(error, doubt) : error;
      }
    },
  };
}

function isResponseLost(error: unknown): error is MeridianUnreachableError {
  return error instanceof MeridianUnreachableError && error.wasSent;
}
