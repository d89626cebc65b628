import { CLIENT_LOADS, type ClientLoad } from '../client/loads.ts';
import { type Shape, THREE_ZONES, type Workload } from './workloads.ts';

/** Calls of an application, which on each side uses the packaged client of that build. */
export interface ClientWorkload extends Shape, Pick<Workload, 'turns'> {
  readonly client: ClientLoad;
  /** The calls of one turn. */
  readonly calls: number;
}

const { get, put, unbatchedPut, singleGet, update } = CLIENT_LOADS;
const SMALL_VALUES = {
  get: { client: get, calls: 640 },
  put: { client: put, calls: 320 },
  unbatched: { client: unbatchedPut, calls: 192 },
  single: { client: singleGet, calls: 200 },
};

const RANGES = [
  ['list', { call: 'list', inFlight: 8 }, 32],
  ['watch', { call: 'watch', inFlight: 8 }, 32],
  ['fill', { call: 'fill', inFlight: 1 }, 1],
  ['delete-prefix', { call: 'deletePrefix', inFlight: 1 }, 1],
] as const;

export const CLIENT_WORKLOADS: Readonly<Record<string, ClientWorkload>> = Object.fromEntries([
  ...Object.entries(SMALL_VALUES).map(([name, workload]) => [`client-${name}`, workload]),
  ['client-zones-get', { ...SMALL_VALUES.get, ...THREE_ZONES }],
  ['client-zones-put', { client: put, ...THREE_ZONES, calls: 128 }],
  ['client-strong-get', { client: CLIENT_LOADS.strongGet, regions: 3, calls: 320 }],
  ['client-strong-put', { client: CLIENT_LOADS.strongPut, regions: 3, calls: 128 }],
  ['client-strong-update', { client: CLIENT_LOADS.strongUpdate, regions: 3, calls: 96 }],
  ['client-user-put', { client: CLIENT_LOADS.userPut, regions: 3, calls: 128 }],
  ['client-transfer', { client: CLIENT_LOADS.transfer, regions: 3, calls: 64, turns: 4 }],
  ...RANGES.flatMap(([name, load, calls]) => [
    [`client-${name}`, { client: load, regions: 3, calls }],
    [`client-strong-${name}`, { client: { ...load, isStrong: true }, regions: 3, calls }],
  ]),
  ['client-update', { client: update, calls: 4, turns: 4 }],
  ...Object.entries(SMALL_VALUES).map(([name, workload]) => [`client-tls-${name}`, { ...workload, isSecure: true }]),
]);
