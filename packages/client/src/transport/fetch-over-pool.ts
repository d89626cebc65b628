// Lends the client's connections to a replaced global `fetch`, through the option `dispatcher` of Node's `fetch`. With
// its own, Node 26 would use HTTP/2 and hang under fake timers, and msw would miss requests on those that are open already.

import type { Dispatcher } from 'undici';
import { platformFetch } from '../runtime/platform.ts';
import { isInNextJs } from '../runtime/runtimes.ts';
import { headerFieldsOf } from './dispatch.ts';
import type { Connections } from './pool.ts';

export function fetchOverPool(pool: Connections): typeof fetch {
  const dispatcher = {
    dispatch: (options: Dispatcher.DispatchOptions, handler: Dispatcher.DispatchHandlers | ControlledHandler) => {
      pool.dispatch(options, 'onRequestStart' in handler ? withController(handler) : handler);
      return true;
    },
  };
  return (input, init = {}) => {
    // A wrapper may pass `{ dispatcher: proxy, ...init }`, so the option is not enumerable until the wrapper sets it.
    // Next.js copies the options too, but has no dispatcher of its own.
    const set = (value: unknown) =>
      Object.defineProperty(init, 'dispatcher', { value, enumerable: true, writable: true });
    const option = { get: () => dispatcher, set, configurable: true, enumerable: isInNextJs() };
    return platformFetch()(input, Object.defineProperty(init, 'dispatcher', option));
  };
}

/** undici's handler interface since version 7. The `fetch` of Node 26 has no other. */
interface ControlledHandler {
  onRequestStart(controller: Controller): void;
  onResponseStart(controller: Controller, status: number, headers: object, statusText: string): void;
  onResponseData(controller: Controller, part: Buffer): void;
  onResponseEnd(controller: Controller): void;
  onResponseError(controller: Controller, error: Error): void;
}

interface Controller {
  rawHeaders?: readonly Buffer[];
  abort(reason: Error): void;
  pause(): void;
  resume(): void;
}

function withController(handler: ControlledHandler): Dispatcher.DispatchHandlers {
  let [isPaused, resumeConnection] = [false, (): void => {}];
  const controller: Controller = {
    abort: () => {},
    pause: () => {
      isPaused = true;
    },
    resume: () => {
      isPaused = false;
      resumeConnection();
    },
  };
  return {
    onConnect: (abort) => {
      controller.abort = abort;
      handler.onRequestStart(controller);
    },
    onHeaders: (status, raw, resume, statusText) => {
      resumeConnection = resume;
      controller.rawHeaders = raw;
      handler.onResponseStart(controller, status, Object.fromEntries(headerFieldsOf(raw)), statusText);
      return !isPaused;
    },
    onData: (part) => {
      if (part.length > 0) handler.onResponseData(controller, part);
      return !isPaused;
    },
    onComplete: () => handler.onResponseEnd(controller),
    onError: (error) => handler.onResponseError(controller, error),
  };
}
