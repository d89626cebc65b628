// @module-tag release/clients

import { CONFIGURATIONS, OF_MANUAL } from '../../apps/proxies/configurations.ts';
import { ProxiedCluster } from '../../apps/proxies/proxied-cluster.ts';
import { itRunsClientBehind } from '../load-balancer.testing.ts';

itRunsClientBehind(
  CONFIGURATIONS.filter((configuration) => !OF_MANUAL.includes(configuration)),
  new ProxiedCluster(),
);
