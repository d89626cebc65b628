import type { NodeStatus } from '@meridian/core/cluster/node-status';
import { notInLayout } from '../runtime/errors.ts';
import type { Service } from '../service/service.ts';
import { PERMISSIONS, type ServiceMethod, type SubServiceName } from './guarded-service.ts';

/** Which sub-services need the cluster's data. The others always respond, so that an operator can diagnose and fix problems. */
const NEEDS_DATA = {
  keyValues: true,
  severalKeys: true,
  transactions: true,
  listing: true,
  watches: true,
  channels: true,
  ledger: true,
  recordImport: true,
  backupRestore: true,
  inspection: true,
  tokens: false,
  namespaces: false,
  drops: false,
  storeComparison: false,
  refills: false,
  changeFeed: false,
  status: false,
  slowRequests: false,
  demand: false,
  upgrade: false,
  layout: false,
  erasure: false,
  backups: false,
  access: false,
} as const satisfies Record<SubServiceName, boolean>;

type DataSubServiceName = {
  [Name in SubServiceName]: (typeof NEEDS_DATA)[Name] extends true ? Name : never;
}[SubServiceName];

/**
 * Wraps the service, so that each call that needs data fails with REPLICA_UNAVAILABLE while the node may not read,
 * because it is outside the cluster's layout. `PERMISSIONS` serves only as the list of each sub-service's methods.
 */
export function guardedByStatus<FullService extends Service>(
  service: FullService,
  status: NodeStatus,
): Omit<FullService, DataSubServiceName> & Pick<Service, DataSubServiceName> {
  const guardedMethod = (part: SubServiceName, call: string): ServiceMethod => {
    const target = service[part];
    return (...args) => {
      // The method is looked up on each call, because the simulator replaces it to observe calls.
      if (status.mayRead) return (Reflect.get(target, call) as ServiceMethod).call(target, ...args);
      // `channels.reach` is the only guarded call that is synchronous, so it throws instead of rejecting a promise.
      if (part === 'channels' && call === 'reach') throw notInLayout(status);
      return Promise.reject(notInLayout(status));
    };
  };
  const subServices = (Object.keys(NEEDS_DATA) as SubServiceName[])
    .filter((part) => NEEDS_DATA[part])
    .map((part) => [
      part,
      Object.fromEntries(Object.keys(PERMISSIONS[part]).map((call) => [call, guardedMethod(part, call)])),
    ]);
  const guarded = { ...service, ...(Object.fromEntries(subServices) as Pick<Service, DataSubServiceName>) };
  // The agreed layout, which the node loads later, may name another region than the cluster file.
  return Object.defineProperty(guarded, 'region', { get: () => service.region });
}
