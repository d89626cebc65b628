import type { LookupAddress } from 'node:dns';
import { BoundedMap } from '@meridian/core/base/bounded-map';
import type { Clock } from '../../ports/clock.ts';

/** A lookup that has taken this long counts as hung. A healthy name server responds much sooner. */
export const HANGING_MS = 500;
/** Host names come from the cluster file and the settings, so there are far fewer than this. */
const NAMES_MAX = 1_024;

/** The arguments of `getaddrinfo`, as Node's `dns.lookup` names them. */
export interface LookupQuery {
  readonly host: string;
  readonly family?: number | 'IPv4' | 'IPv6' | undefined;
  readonly hints?: number | undefined;
}

export type Addresses = readonly LookupAddress[];
export type Lookup = (query: LookupQuery) => Promise<Addresses>;

export interface ResolverDependencies {
  readonly clock: Pick<Clock, 'timer'>;
  /** Cheap, but runs only two lookups at a time, on pool threads that disk I/O also needs. */
  readonly inThisProcess: Lookup;
  /** Has enough capacity to look up all names concurrently. */
  readonly inOtherProcess: Lookup;
}

interface HostState {
  lastGood?: Addresses | undefined;
  /** The lookup in progress, shared by all concurrent callers. */
  running?: Promise<Addresses> | undefined;
  /** Whether the running lookup is hung, or the previous lookup was. */
  hangs: boolean;
}

/**
 * Resolves host names so that a hung lookup delays no other lookup. Nothing is cached: each connection queries the system again.
 * `getaddrinfo` cannot be cancelled, and waits up to a minute for an unresponsive name server. Node runs only two
 * such calls at a time, so the names of two dead peers would keep a node from resolving its database.
 * `dns.resolve` needs no thread, but supports neither `/etc/hosts` nor search domains.
 */
export class Resolver {
  readonly #dependencies: ResolverDependencies;
  readonly #hosts = new BoundedMap<string, HostState>(NAMES_MAX);
  /** The number of hung lookups in this process. While there are any, new lookups go to the child process. */
  #hungLocalLookups = 0;

  constructor(dependencies: ResolverDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Falls back to a name's last good addresses if the lookup hangs or the name server fails. The addresses are discarded once the
   * server reports that the name does not exist, because they may have been reassigned to another machine.
   * @throws the error of `dns.lookup`
   */
  lookUp(query: LookupQuery): Promise<Addresses> {
    const id = `${query.host} ${query.family ?? 0} ${query.hints ?? 0}`;
    const hostState = this.#hosts.get(id) ?? { hangs: false };
    this.#hosts.set(id, hostState);
    hostState.running ??= this.#refresh(hostState, query);
    return hostState.running;
  }

  /** May resolve early with the last good addresses. The lookup stays `running` until it has actually ended. */
  #refresh(hostState: HostState, query: LookupQuery): Promise<Addresses> {
    return new Promise((resolve, reject) => {
      let hangs = false;
      const cancel = this.#dependencies.clock.timer(HANGING_MS, () => {
        hangs = true;
        if (hostState.lastGood) resolve(hostState.lastGood);
      });
      const lookup =
        hostState.hangs || this.#hungLocalLookups > 0
          ? this.#dependencies.inOtherProcess(query)
          : this.#lookUpLocallyFirst(query);
      const end = (addresses: Addresses | undefined, error?: unknown): void => {
        cancel();
        Object.assign(hostState, { lastGood: addresses, running: undefined, hangs });
        if (addresses) resolve(addresses);
        else reject(error);
      };
      lookup.then(end, (error: NodeJS.ErrnoException) =>
        end(error.code === 'ENOTFOUND' ? undefined : hostState.lastGood, error),
      );
    });
  }

  /** Tries this process first. A lookup that hangs here may just be queued behind others, so the child process is then queried too. */
  #lookUpLocallyFirst(query: LookupQuery): Promise<Addresses> {
    const { clock, inThisProcess, inOtherProcess } = this.#dependencies;
    return new Promise((resolve, reject) => {
      let hangs = false;
      const cancel = clock.timer(HANGING_MS, () => {
        hangs = true;
        this.#hungLocalLookups++;
        inOtherProcess(query).then(resolve, reject);
      });
      inThisProcess(query)
        .finally(() => {
          cancel();
          if (hangs) this.#hungLocalLookups--;
        })
        .then(resolve, reject);
    });
  }
}
