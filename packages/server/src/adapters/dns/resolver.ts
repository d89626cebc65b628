import type { LookupAddress } from 'node:dns';
import { BoundedMap } from '@meridian/core/base/bounded-map';
import type { Clock } from '../../ports/clock.ts';

/** A lookup that has taken this long counts as hanging. A healthy name server answers much sooner. */
export const HANGING_MS = 500;
/** Names come from the cluster file and the settings, so there are far fewer. */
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
  /** Is cheap, but has room for only two lookups at a time, and takes their threads from the disk. */
  readonly inThisProcess: Lookup;
  /** Has room for all names. */
  readonly inOtherProcess: Lookup;
}

interface Name {
  lastGood?: Addresses | undefined;
  /** The lookup that all callers of the moment share. */
  running?: Promise<Addresses> | undefined;
  /** The running lookup hangs, or the last one did. */
  hangs: boolean;
}

/**
 * Looks up host names so that one that hangs delays no other. Nothing is cached: each connection asks the system again.
 *
 * `getaddrinfo` cannot be cancelled, and waits up to a minute for a name server that does not answer. Node runs only two such
 * calls at a time, so the names of two dead peers would keep a node from finding its database. `dns.resolve` needs no
 * thread, but knows neither `/etc/hosts` nor search domains.
 */
export class Resolver {
  readonly #dependencies: ResolverDependencies;
  readonly #names = new BoundedMap<string, Name>(NAMES_MAX);
  #hangingHere = 0;

  constructor(dependencies: ResolverDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Gives the last good addresses of a name if its lookup hangs or its name server fails. They are forgotten once the server
   * says that the name does not exist, because another machine may have got them.
   * @throws the error of `dns.lookup`
   */
  lookUp(query: LookupQuery): Promise<Addresses> {
    const id = `${query.host} ${query.family ?? 0} ${query.hints ?? 0}`;
    const name = this.#names.get(id) ?? { hangs: false };
    this.#names.set(id, name);
    name.running ??= this.#refresh(name, query);
    return name.running;
  }

  /** May answer early with the last good addresses. The lookup stays `running` until it has really ended. */
  #refresh(name: Name, query: LookupQuery): Promise<Addresses> {
    return new Promise((resolve, reject) => {
      let hangs = false;
      const cancel = this.#dependencies.clock.timer(HANGING_MS, () => {
        hangs = true;
        if (name.lastGood) resolve(name.lastGood);
      });
      const asking =
        name.hangs || this.#hangingHere > 0 ? this.#dependencies.inOtherProcess(query) : this.#askHereFirst(query);
      const end = (addresses: Addresses | undefined, error?: unknown): void => {
        cancel();
        Object.assign(name, { lastGood: addresses, running: undefined, hangs });
        if (addresses) resolve(addresses);
        else reject(error);
      };
      asking.then(end, (error: NodeJS.ErrnoException) =>
        end(error.code === 'ENOTFOUND' ? undefined : name.lastGood, error),
      );
    });
  }

  /** If no answer comes, the lookup may only be waiting behind others. So the other process is asked too. */
  #askHereFirst(query: LookupQuery): Promise<Addresses> {
    const { clock, inThisProcess, inOtherProcess } = this.#dependencies;
    return new Promise((resolve, reject) => {
      let hangs = false;
      const cancel = clock.timer(HANGING_MS, () => {
        hangs = true;
        this.#hangingHere++;
        inOtherProcess(query).then(resolve, reject);
      });
      inThisProcess(query)
        .finally(() => {
          cancel();
          if (hangs) this.#hangingHere--;
        })
        .then(resolve, reject);
    });
  }
}
