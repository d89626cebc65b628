// Sends several requests in one, and gives each its own response or failure.

import { isErrorCode } from '../../../core/src/base/errors.ts';
import {
  type FrameHead,
  type InnerRequest,
  SEND_ALONE,
  SHARED_REQUESTS_MEDIA,
  SHARED_RESPONSES_MEDIA,
} from '../../../core/src/base/shared-requests.ts';
import { problemOf } from '../api/errors.ts';
import { isClosingNotice } from '../http/endings.ts';
import type { HttpResponse } from '../http/messages.ts';
import { ACCEPTED_CODINGS, decoded } from './content-codings.ts';
import { failureOf } from './fetch-failures.ts';
import { type FrameListener, FrameReader, malformedError } from './frame-reader.ts';
import { offersSharing, type SharingSupport } from './sharing-support.ts';
import { abortError, type Exchange, NoResponse, type OutgoingRequest, type Transport } from './transport.ts';

/** A request that waits for others to share an outer request with, or has been sent in one way or the other. */
export class SharedCall implements Exchange {
  readonly request: OutgoingRequest;
  /** The request's target, relative to its outer request. */
  readonly innerTarget: string;
  readonly response: Promise<HttpResponse>;
  resolve: (response: HttpResponse | Promise<HttpResponse>) => void = ignore;
  reject: (failure: NoResponse) => void = ignore;
  isAborted = false;
  /** What carries the request. Unset while it waits. */
  carrier: { abort(call: SharedCall): void } | undefined;

  constructor(request: OutgoingRequest, innerTarget: string) {
    this.request = request;
    this.innerTarget = innerTarget;
    this.response = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }

  abort(): void {
    this.isAborted = true;
    if (this.carrier) this.carrier.abort(this);
    else this.reject(noResponse(abortError(), false));
  }

  /** @param mayBeApplied whether an earlier copy may have reached a node, so that no failure proves anything */
  sendAlone(transport: Transport, spentMs = 0, mayBeApplied = false): void {
    const { headers } = this.request;
    if (spentMs >= 1) headers[TIMEOUT] = String(Math.max(1, Math.ceil(Number(headers[TIMEOUT]) - spentMs)));
    const exchange = transport.send(this.request);
    this.carrier = exchange;
    if (!mayBeApplied) exchange.response.then(this.resolve, this.reject);
    else
      exchange.response.then(
        // A 503 would make the client try another node, which cannot recognize the copy.
        (response) =>
          response.status === 503 ? this.reject(noResponse(problemOf(response), true)) : this.resolve(response),
        ({ failure, originalError }: NoResponse) =>
          this.reject(new NoResponse({ ...failure, wasSent: true }, originalError)),
      );
  }
}

export const TIMEOUT = 'meridian-timeout';

export class OuterRequest implements FrameListener {
  readonly #transport: Transport;
  readonly #support: SharingSupport;
  /** By their index. A call is removed once it has its outcome. */
  readonly #calls: (SharedCall | undefined)[];
  readonly #reader = new FrameReader(this);
  readonly #exchange: Exchange;
  readonly #sentAtMs = performance.now();
  #isClosed = false;
  #firstFrame: { readonly elapsedMs: number; readonly atMs: number } | undefined;
  #lastElapsedMs = 0;

  /** The calls must have the same credentials, and about the same timeout. */
  constructor(transport: Transport, support: SharingSupport, path: string, calls: readonly SharedCall[]) {
    this.#transport = transport;
    this.#support = support;
    this.#calls = [...calls];
    const { authorization, [TIMEOUT]: timeout = '' } = (calls[0] as SharedCall).request.headers;
    this.#exchange = transport.send({
      method: 'POST',
      target: path,
      headers: {
        accept: `application/json, ${SHARED_RESPONSES_MEDIA}`,
        'content-type': SHARED_REQUESTS_MEDIA,
        [TIMEOUT]: timeout,
        ...(authorization !== undefined && { authorization }),
      },
      body: JSON.stringify(calls.map(toInnerRequest)),
      isStream: false,
      onHead: ignore,
      onPart: this.#onPart,
    });
    for (const call of calls) call.carrier = this;
    this.#exchange.response.then(this.#onEnd, this.#onFailure);
  }

  /**
   * A node drops a delayed write only if its connection has closed. Otherwise the write could overwrite a later one.
   * So abandoning a write ends the others too, which by then are overdue as well.
   */
  abort(call: SharedCall): void {
    const index = this.#calls.indexOf(call);
    if (index < 0) return;
    if (call.request.method === 'GET') {
      this.#calls[index] = undefined;
      call.reject(noResponse(abortError(), true));
      if (this.#calls.some(Boolean)) return;
    }
    this.#isClosed = true;
    this.#exchange.abort();
  }

  readonly #onPart = (part: Uint8Array, headers: HttpResponse['headers']): void => {
    if (this.#isClosed) return;
    try {
      if (!this.#firstFrame && !hasFrames(headers)) throw malformedError();
      this.#reader.push(part);
    } catch (error) {
      this.#support.onFailure();
      this.#failAll(noResponse(error, true));
      this.#isClosed = true;
      this.#exchange.abort();
    }
  };

  onHead({ index, status, elapsedMs, bodyBytes }: FrameHead): void {
    this.#firstFrame ??= { elapsedMs, atMs: performance.now() };
    this.#lastElapsedMs = elapsedMs;
    if (status !== SEND_ALONE) this.#calls[index]?.request.onHead(bodyBytes);
  }

  onFrame({ index, status }: FrameHead, headers: HttpResponse['headers'], bytes: Uint8Array): void {
    const call = this.#calls[index];
    if (!call) return;
    this.#calls[index] = undefined;
    if (status === SEND_ALONE) {
      if (call.request.method === 'GET') this.#support.onReadRepeated();
      call.sendAlone(this.#transport, performance.now() - this.#sentAtMs);
      return;
    }
    const response = decoded({ status, headers, bytes });
    if (response instanceof Promise) response.then(call.resolve, (error) => call.reject(noResponse(error, true)));
    else call.resolve(response);
  }

  readonly #onEnd = (response: HttpResponse): void => {
    if (response.status !== 200) {
      this.#onRejection(response);
      return;
    }
    // A transport that cannot pass parts returns the whole body.
    if (response.bytes.length > 0) this.#onPart(response.bytes, response.headers);
    const first = this.#firstFrame;
    if (!first || this.#calls.some(Boolean)) {
      this.#onFailure(noResponse(malformedError(), true));
      return;
    }
    if (!offersSharing(response)) this.#support.onOffer(false);
    this.#support.onSuccess(this.#sentAtMs, this.#lastElapsedMs - first.elapsedMs, performance.now() - first.atMs);
  };

  /** The outer status says nothing about an inner request. Each is resent under its id, which its node would recognize. */
  #onRejection(response: HttpResponse): void {
    const isFromNode = isClosingNotice(response) || isErrorCode(problemOf(response).code);
    if (!isClosingNotice(response)) this.#support.onFailure();
    // A gateway has probably lost its node after it forwarded the request, and would send a copy to another one.
    const isResponseLost = !isFromNode && (response.status >= 500 || response.status === 408);
    for (const call of this.#takeCalls()) {
      const isRead = call.request.method === 'GET';
      if (isRead || !isResponseLost)
        call.sendAlone(this.#transport, performance.now() - this.#sentAtMs, !isRead && !isFromNode);
      else call.reject(noResponse(new Error(`a proxy responded with the status ${response.status}`), true));
    }
  }

  readonly #onFailure = (error: NoResponse): void => {
    if (!this.#isClosed && error.failure.wasSent) this.#support.onFailure();
    this.#failAll(error);
  };

  #failAll(error: NoResponse): void {
    for (const call of this.#takeCalls()) call.reject(error);
  }

  #takeCalls(): readonly SharedCall[] {
    return this.#calls.splice(0).filter((call) => call !== undefined);
  }
}

function toInnerRequest({ request: { method, headers, body }, innerTarget }: SharedCall): InnerRequest {
  const { authorization: _outer, ...own } = headers;
  if (method === 'GET') own['accept-encoding'] = ACCEPTED_CODINGS;
  return body === undefined ? [method, innerTarget, own] : [method, innerTarget, own, body as string];
}

function hasFrames(headers: HttpResponse['headers']): boolean {
  return headers.get('content-type')?.startsWith(SHARED_RESPONSES_MEDIA) === true;
}

function noResponse(error: unknown, wasSent: boolean): NoResponse {
  return new NoResponse(failureOf(error, wasSent), error);
}

function ignore(): void {}
