// Lends the client's connections to a replaced global `fetch`, through the option `dispatcher` of Node's `fetch`. With
// its own, Node would use HTTP/2 and hang under fake timers, and msw would miss requests on those that are open already.

import type { Dispatcher } from 'undici';
import { platformFetch } from '../runtime/platform.ts';
import { isInNextJs } from '../runtime/runtimes.ts';
import type { Connections } from './pool.ts';
import { toCurrentHandler } from './undici.cjs';

export function fetchOverPool(pool: Connections): typeof fetch {
  const dispatcher = {
    dispatch: (options: Dispatcher.DispatchOptions, handler: Dispatcher.DispatchHandler) => {
      // The global `fetch` may be that of an older undici.
      pool.dispatch(options, toCurrentHandler(handler));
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
