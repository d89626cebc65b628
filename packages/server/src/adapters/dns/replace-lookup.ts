import dns, { type LookupOptions } from 'node:dns';
import { isIP } from 'node:net';
import type { Clock } from '../../ports/clock.ts';
import { lookupInChildProcess } from './lookup-process.ts';
import { type Lookup, Resolver } from './resolver.ts';

type Callback = (error: Error | null, address?: unknown, family?: number) => void;

/**
 * Replaces `dns.lookup`, so that every socket in this process resolves its host through a `Resolver`. Sockets call
 * `dns.lookup` by default, and not all of the database, S3 and tracing libraries accept a custom lookup function.
 */
export function replaceLookup(clock: Clock): void {
  const original = dns.lookup;
  const inThisProcess: Lookup = ({ host, ...options }) => dns.promises.lookup(host, { ...options, all: true });
  const resolver = new Resolver({ clock, inThisProcess, inOtherProcess: lookupInChildProcess(inThisProcess) });
  const lookup = (host: string, options: LookupOptions, callback: Callback): void => {
    // Sockets always pass options. Other forms of the call go to the original function.
    if (typeof options !== 'object' || !host || isIP(host)) {
      original(host, options, callback);
      return;
    }
    resolver.lookUp({ host, family: options.family, hints: options.hints }).then(
      (addresses) =>
        options.all
          ? process.nextTick(callback, null, [...addresses])
          : process.nextTick(callback, null, addresses[0]?.address, addresses[0]?.family),
      (error: Error) => process.nextTick(callback, error),
    );
  };
  dns.lookup = Object.assign(lookup, original) as typeof original;
}
