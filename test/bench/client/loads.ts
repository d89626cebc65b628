/** What an application does. */
export interface ClientLoad {
  /** `update` changes one field of a 100 kB document. */
  readonly call: 'get' | 'put' | 'update';
  readonly inFlight: number;
  /** The client gets `autoBatch: false`. */
  readonly isUnbatched?: boolean;
}

export const CLIENT_LOADS = {
  get: { call: 'get', inFlight: 32 },
  put: { call: 'put', inFlight: 32 },
  unbatchedPut: { call: 'put', inFlight: 32, isUnbatched: true },
  singleGet: { call: 'get', inFlight: 1 },
  update: { call: 'update', inFlight: 1 },
} satisfies Record<string, ClientLoad>;

export function titleOf({ call, inFlight, isUnbatched }: ClientLoad): string {
  const what = call === 'update' ? 'update of 100 kB' : call;
  return `${what}, ${inFlight} in flight${isUnbatched ? ', not batched' : ''}`;
}
