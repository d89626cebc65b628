/** What an application does. */
export interface ClientLoad {
  /** `update` changes one field of a 100 kB document, and `smallUpdate` of a small one. `userPut` is in one of many sessions.
   * `list` reads a page of 50 keys, and `watch` opens and closes a watcher. `fill` writes 500 keys, and `deletePrefix` also deletes them. */
  readonly call:
    | 'get'
    | 'put'
    | 'update'
    | 'smallUpdate'
    | 'userPut'
    | 'transfer'
    | 'list'
    | 'watch'
    | 'fill'
    | 'deletePrefix';
  readonly inFlight: number;
  readonly isStrong?: boolean;
  /** The client gets `autoBatch: false`. */
  readonly isUnbatched?: boolean;
}

export const CLIENT_LOADS = {
  get: { call: 'get', inFlight: 32 },
  put: { call: 'put', inFlight: 32 },
  unbatchedPut: { call: 'put', inFlight: 32, isUnbatched: true },
  singleGet: { call: 'get', inFlight: 1 },
  update: { call: 'update', inFlight: 1 },
  strongGet: { call: 'get', inFlight: 32, isStrong: true },
  strongPut: { call: 'put', inFlight: 32, isStrong: true },
  strongUpdate: { call: 'smallUpdate', inFlight: 32, isStrong: true },
  strongList: { call: 'list', inFlight: 32, isStrong: true },
  transfer: { call: 'transfer', inFlight: 32, isStrong: true },
  userPut: { call: 'userPut', inFlight: 32 },
} satisfies Record<string, ClientLoad>;

const TITLES: Readonly<Record<string, string>> = {
  update: 'update of 100 kB',
  smallUpdate: 'update',
  list: 'listing of 50 keys',
  userPut: 'put with a session per user',
};

export function titleOf({ call, inFlight, isStrong, isUnbatched }: ClientLoad): string {
  const what = (isStrong ? 'strong ' : '') + (TITLES[call] ?? call);
  return `${what}, ${inFlight} in flight${isUnbatched ? ', not batched' : ''}`;
}
