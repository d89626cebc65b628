// An early permission check, which the body parser runs so that a client without permission cannot make the node read
// a large body.

import type { FastifyRequest } from 'fastify';
import type { RequiredOnAnyKey, RequiredPermission } from '../../node/service/permissions.ts';
import type { HttpContext } from '../http-context.ts';
import { keyFromPath, namespaceFromPath, serviceForCaller } from './call.ts';
import { traceIdOf } from './trace-parent.ts';

/**
 * Rejects a request before its body is read or decompressed, if the client lacks permission whatever
 * the body contains. The service checks the exact permissions later.
 * @throws FORBIDDEN, UNAUTHENTICATED, INVALID_KEY
 */
export function checkPermissionBeforeBody(http: HttpContext, request: FastifyRequest): void {
  if (http.access.isOpen) return;
  const service = serviceForCaller(http, request);
  const caller = {
    requestId: request.id,
    traceId: traceIdOf(request),
    address: http.clientAddresses.addressOf(request.raw),
  };
  for (const permission of minimumPermissionsFor(request)) service.checkAhead(permission, caller);
}

/** The least that the route requires. `somewhereIn` is satisfied by a permission on any key of that namespace. */
function minimumPermissionsFor(request: FastifyRequest): readonly (RequiredPermission | RequiredOnAnyKey)[] {
  const path = request.routeOptions.url ?? '';
  const namespace = namespaceFromPath(request);
  if (path.endsWith('/kv/*')) {
    if (request.method === 'DELETE') return [{ verb: 'delete', namespace, key: keyFromPath(request) }];
    const verbs = request.method === 'PATCH' ? (['read', 'write'] as const) : (['write'] as const);
    return verbs.map((verb) => ({ verb, namespace, key: keyFromPath(request) }));
  }
  // The permission that a prefix deletion needs depends on whether it is a dry run.
  if (request.method === 'DELETE' && /\/kv\/?$/.test(path)) return [{ somewhereIn: namespace }];
  // These requests specify their keys in the body.
  if (/\/(?:kv\/batch|transaction)$/.test(path)) return [{ somewhereIn: namespace }];
  if (path.endsWith('/deletions')) return [{ somewhereIn: namespace, verb: 'delete' }];
  if (/\/(?:kv\/?|ledger\/restore)$/.test(path)) return [{ somewhereIn: namespace, verb: 'write' }];
  return [path.startsWith('/namespaces/') ? { verb: 'admin', namespace } : { verb: 'admin' }];
}
