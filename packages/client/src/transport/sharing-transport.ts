// Lets the requests of one event loop turn share outer requests. This is below write ids, sessions and retries, so each
// keeps its own. docs/internals/client.md has the rules, under "Shared requests".

import { BoundedMap } from '../../../core/src/base/bounded-map.ts';
import { ASKS_FOR_SHARING } from '../../../core/src/base/shared-requests.ts';
import type { HttpResponse } from '../http/messages.ts';
import { atEndOfEventLoopTurn } from '../runtime/event-loop.ts';
import { OuterRequest, SharedCall, TIMEOUT } from './outer-request.ts';
import { offersSharing, SharingSupport } from './sharing-support.ts';
import type { Exchange, OutgoingRequest, Transport } from './transport.ts';

/** With 16, a strong put took a third more CPU time. With 64 it took no less, and the first calls wait longer. */
const WAITING_MAX = 32;
/** A larger value gains little, and would delay the other calls. */
const BODY_LENGTH_MAX = 8 * 1024;
/** With one more call, and three bytes per character, this stays below `OUTER_BODY_BYTES_MAX`. */
const WAITING_LENGTH_MAX = 32 * 1024;
/** Timeouts count as equal in steps of this size, because each call has used up a different bit of its own. */
const TIMEOUT_STEP_MS = 100;
const PATHS_MAX = 1_000;
const BASE_PATH = /^(?:\/namespaces\/[^/]+)?(?:\/kv\/|\/transaction)/;

/** The calls that can share an outer request. */
interface Group {
  readonly basePath: string;
  readonly authorization: string | undefined;
  readonly timeoutStep: number;
  readonly support: SharingSupport;
  readonly calls: SharedCall[];
}

export class SharingTransport implements Transport {
  readonly #transport: Transport;
  readonly #isAllowed: () => boolean;
  readonly #supportByPath = new BoundedMap<string, SharingSupport>(PATHS_MAX);
  #groups: Group[] = [];
  #waitingCount = 0;
  #waitingLength = 0;
  #isFlushDue = false;
  /** Whether the last flush has sent an outer request. */
  #hasShared = false;

  /** @param isAllowed whether requests may be shared at the moment */
  constructor(transport: Transport, isAllowed: () => boolean) {
    this.#transport = transport;
    this.#isAllowed = isAllowed;
  }

  send(request: OutgoingRequest): Exchange {
    const { method, target, headers, body = '', mayShare, isLone } = request;
    // A lone request goes at once, unless the last ones had company.
    const mayWait = mayShare && (!isLone || this.#hasShared);
    const fits = mayWait && typeof body === 'string' && body.length <= BODY_LENGTH_MAX && this.#isAllowed();
    const basePath = fits ? BASE_PATH.exec(target)?.[0] : undefined;
    const support = basePath === undefined ? undefined : this.#supportOf(basePath);
    const decision = support?.decide(method === 'GET');
    if (basePath === undefined || !support || decision !== 'share') {
      // This request must not overtake the waiting ones.
      if (this.#waitingCount > 0) this.#flush();
      return support && decision === 'ask' ? this.#ask(request, support) : this.#transport.send(request);
    }
    const call = new SharedCall(request, target.slice(basePath.length));
    this.#groupFor(request, basePath, support).calls.push(call);
    this.#waitingCount += 1;
    this.#waitingLength += target.length + body.length + (headers['meridian-session']?.length ?? 0);
    if (this.#waitingCount >= WAITING_MAX || this.#waitingLength >= WAITING_LENGTH_MAX) this.#flush();
    else if (!this.#isFlushDue) {
      this.#isFlushDue = true;
      atEndOfEventLoopTurn(this.#onEndOfTurn);
    }
    return call;
  }

  #supportOf(basePath: string): SharingSupport {
    let support = this.#supportByPath.get(basePath);
    if (!support) {
      support = new SharingSupport();
      this.#supportByPath.set(basePath, support);
    }
    return support;
  }

  #ask(request: OutgoingRequest, support: SharingSupport): Exchange {
    const { headers } = request;
    // The parameter would make a raw read accept JSON.
    if (!headers.accept?.startsWith('application/json')) return this.#transport.send(request);
    headers.accept += ASKS_FOR_SHARING;
    const exchange = this.#transport.send(request);
    const learn = (response: HttpResponse): HttpResponse => {
      // A proxy's own error says nothing about the node.
      if (response.headers.has('meridian-region')) support.onOffer(offersSharing(response));
      return response;
    };
    return { response: exchange.response.then(learn), abort: () => exchange.abort() };
  }

  #groupFor({ headers }: OutgoingRequest, basePath: string, support: SharingSupport): Group {
    const { authorization } = headers;
    const timeoutStep = Math.ceil(Number(headers[TIMEOUT]) / TIMEOUT_STEP_MS);
    for (const group of this.#groups)
      if (group.support === support && group.timeoutStep === timeoutStep && group.authorization === authorization)
        return group;
    const group = { basePath, authorization, timeoutStep, support, calls: [] };
    this.#groups.push(group);
    return group;
  }

  readonly #onEndOfTurn = (): void => {
    this.#isFlushDue = false;
    this.#flush();
  };

  #flush(): void {
    const groups = this.#groups;
    if (groups.length > 0) this.#hasShared = groups.some(({ calls }) => calls.length > 1);
    [this.#groups, this.#waitingCount, this.#waitingLength] = [[], 0, 0];
    for (const { basePath, support, calls: all } of groups) {
      const calls = all.filter(({ isAborted }) => !isAborted);
      const path = basePath.endsWith('/') ? `${basePath}batch` : basePath;
      if (calls.length > 1) new OuterRequest(this.#transport, support, path, calls);
      else calls[0]?.sendAlone(this.#transport);
    }
  }
}
