// @module-tag release/clients

import { CONFIGURATIONS, OF_MANUAL } from '../../proxies/configurations.ts';
import { ProxiedCluster } from '../../proxies/proxied-cluster.ts';
import { itRunsClientBehind } from '../load-balancer.testing.ts';

itRunsClientBehind(
  CONFIGURATIONS.filter((configuration) => !OF_MANUAL.includes(configuration)),
  new ProxiedCluster(),
);
