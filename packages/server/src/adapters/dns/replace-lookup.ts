import dns, { type LookupOptions } from 'node:dns';
import { isIP } from 'node:net';
import type { Clock } from '../../ports/clock.ts';
import { lookupInChildProcess } from './lookup-process.ts';
import { type Lookup, Resolver } from './resolver.ts';

type Callback = (error: Error | null, address?: unknown, family?: number) => void;

/**
 * Lets every socket of this process find its host through a `Resolver`. Sockets call `dns.lookup` unless they are given
 * another function, and the libraries for databases, buckets and traces cannot all be given one.
 */
export function replaceLookup(clock: Clock): void {
  const original = dns.lookup;
  const inThisProcess: Lookup = ({ host, ...options }) => dns.promises.lookup(host, { ...options, all: true });
  const resolver = new Resolver({ clock, inThisProcess, inOtherProcess: lookupInChildProcess(inThisProcess) });
  const lookup = (host: string, options: LookupOptions, callback: Callback): void => {
    // Sockets always pass options. Other forms of the call stay as they are.
    if (typeof options !== 'object' || !host || isIP(host)) {
      original(host, options, callback);
      return;
    }
    resolver.lookUp({ host, family: options.family, hints: options.hints }).then(
      (found) =>
        options.all
          ? process.nextTick(callback, null, [...found])
          : process.nextTick(callback, null, found[0]?.address, found[0]?.family),
      (error: Error) => process.nextTick(callback, error),
    );
  };
  dns.lookup = Object.assign(lookup, original) as typeof original;
}
