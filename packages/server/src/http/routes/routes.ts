import type { App, HttpContext } from '../http-context.ts';
import { adminRoutes } from './admin.ts';
import { accessRoutes } from './admin-access.ts';
import { backupRoutes } from './admin-backups.ts';
import { diagnosisRoutes } from './admin-diagnosis.ts';
import { erasureRoutes } from './admin-erasure.ts';
import { historyRoute } from './admin-history.ts';
import { layoutRoutes } from './admin-layout.ts';
import { rebalanceRoutes } from './admin-rebalance.ts';
import { restoreRoutes } from './admin-restore.ts';
import { upgradeRoutes } from './admin-upgrade.ts';
import { wanRoutes } from './admin-wan.ts';
import { consoleRoute } from './console.ts';
import { healthRoutes } from './health.ts';
import { batchRoute } from './kv/batch.ts';
import { createValueRoute } from './kv/create.ts';
import { deleteValueRoute } from './kv/delete.ts';
import { deletePrefixRoute } from './kv/delete-prefix.ts';
import { getValueRoute } from './kv/get.ts';
import { listKeysRoute } from './kv/list.ts';
import { patchValueRoute } from './kv/patch.ts';
import { putValueRoute } from './kv/put.ts';
import { transactionRoute } from './kv/transaction.ts';
import { watchRoute } from './kv/watch.ts';
import { metricsRoutes } from './metrics.ts';
import { dropRoutes } from './namespaces/drop.ts';
import { ledgerRoutes } from './namespaces/ledger.ts';
import { namespaceRoutes } from './namespaces/namespaces.ts';
import { partitionsRoute } from './namespaces/partitions.ts';
import { openApiRoute } from './openapi.ts';
import { replicationRoutes } from './replicate.ts';
import { startPageRoute } from './start-page.ts';

/** Adds all routes. Each is declared in its own file, e.g. `kv/put.ts`. `/docs` lists them in this order, grouped by path, so that their examples work from top to bottom. */
export function declareRoutes(app: App, http: HttpContext): void {
  for (const base of ['', '/namespaces/:ns'] as const) {
    createValueRoute(app, http, base);
    getValueRoute(app, http, base);
    putValueRoute(app, http, base);
    patchValueRoute(app, http, base);
    deleteValueRoute(app, http, base);
    listKeysRoute(app, http, base);
    deletePrefixRoute(app, http, base);
    batchRoute(app, http, base);
    transactionRoute(app, http, base);
    watchRoute(app, http, base);
  }
  namespaceRoutes(app, http);
  dropRoutes(app, http);
  ledgerRoutes(app, http);
  partitionsRoute(app, http);
  replicationRoutes(app, http);
  healthRoutes(app, http);
  metricsRoutes(app, http);
  adminRoutes(app, http);
  historyRoute(app, http);
  diagnosisRoutes(app, http);
  erasureRoutes(app, http);
  wanRoutes(app, http);
  upgradeRoutes(app, http);
  layoutRoutes(app, http);
  rebalanceRoutes(app, http);
  accessRoutes(app, http);
  backupRoutes(app, http);
  restoreRoutes(app, http);
  openApiRoute(app, http);
  consoleRoute(app, http);
  startPageRoute(app, http);
}
