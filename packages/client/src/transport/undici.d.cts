import type { Dispatcher, Pool } from 'undici';

export function newUndiciPool(origin: string, options: Pool.Options): Pool;
/** Adapts a handler of undici 6 or 7, and returns any other as it is. */
export function toCurrentHandler(handler: Dispatcher.DispatchHandler): Dispatcher.DispatchHandler;
