import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import type { MeridianError } from '@meridian/core/base/errors';
import {
  ASKS_FOR_SHARING,
  OUTER_BODY_BYTES_MAX,
  SHARED_REQUESTS_MEDIA,
  SHARING,
} from '@meridian/core/base/shared-requests';
import { readBody } from '../connection/read-body.ts';
import type { HttpContext } from '../http-context.ts';
import { rejectBeforeRouting } from '../response/send.ts';
import { addHeader } from '../response/warning.ts';
import { basePathOf, parseInnerRequests, toPlainRequest } from './inner-requests.ts';
import { OuterResponse } from './outer-response.ts';

/**
 * Unpacks shared requests, and passes them to `handle` in their order. The outer request itself is neither queued,
 * charged nor authenticated, because each inner request is, exactly as if it had come alone.
 */
export function withSharedRequests(
  http: HttpContext,
  allowsQueryOverrides: boolean,
  handle: RequestListener,
): RequestListener {
  const handleInner = http.spans?.wrapListener(handle) ?? handle;
  const unpack = (outer: IncomingMessage, response: ServerResponse, basePath: string, body: Buffer): void => {
    http.bodyBudget.release(outer);
    const sent = parseInnerRequests(body);
    // The route rejects the content type. That way a malformed request is charged and authenticated too.
    if (!sent) {
      handle(outer, response);
      return;
    }
    const outerResponse = new OuterResponse(http, response, sent.length);
    for (const [index, inner] of sent.entries()) {
      const request = toPlainRequest(outer, basePath, inner, allowsQueryOverrides);
      if (request) handleInner(request as never, outerResponse.responseTo(request, index) as never);
      else outerResponse.sendAlone(index);
    }
  };
  return (request, response) => {
    const { method, url = '', headers } = request;
    const basePath =
      headers['content-type'] === SHARED_REQUESTS_MEDIA && method === 'POST' ? basePathOf(url) : undefined;
    if (basePath === undefined) {
      if (headers.accept?.endsWith(ASKS_FOR_SHARING)) addHeader(response, 'Meridian-Batching', SHARING);
      handle(request, response);
      return;
    }
    readBody(request, OUTER_BODY_BYTES_MAX, http.bodyBudget, (error, body) => {
      if (error) rejectBeforeRouting(http, request, response, error as MeridianError);
      else unpack(request, response, basePath, body as Buffer);
    });
  };
}
