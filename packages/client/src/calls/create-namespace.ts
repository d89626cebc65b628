// Implements the client's `createNamespace`. `problemOf` parses an error response.

import { MeridianRequestError, problemOf } from '../api/errors.ts';
import type { NamespaceInfo } from '../api/types.ts';
import type { Json } from '../arguments/json-text.ts';
import { namespacePath } from '../arguments/paths.ts';
import { ensureSuccess } from '../http/responses.ts';
import { JSON_BODY, type Requests } from '../requests/requests.ts';

/**
 * Creates a namespace only if it does not exist. Nodes before 0.8.0 ignore `If-None-Match` here, and any request may reach such a
 * node during an upgrade. So the name is looked up first, and a concurrent creation between the two requests is reported.
 */
export async function createNamespace(requests: Requests, name: string, body: Json): Promise<NamespaceInfo> {
  const path = namespacePath(name);
  const lookupResponse = await requests.connection.send({ method: 'GET', path });
  if (problemOf(lookupResponse).code !== 'NAMESPACE_NOT_FOUND') {
    // Throws for any other error, and for a body without `mode`, which cannot come from a Meridian node.
    requests.withField<NamespaceInfo>(requests.json(ensureSuccess(lookupResponse)), 'mode');
    const detail = `The namespace "${name}" exists already, and was not changed.`;
    throw new MeridianRequestError(412, 'CONDITION_FAILED', detail, { namespace: name });
  }
  const headers = { ...JSON_BODY, 'if-none-match': '*' };
  const response = ensureSuccess(await requests.connection.send({ method: 'PUT', path, headers, body }));
  const namespace = requests.withField<NamespaceInfo>(requests.json(response), 'mode');
  if (response.status === 201) return namespace;
  throw new MeridianRequestError(
    409,
    'NAMESPACE_CONFLICT',
    `Another request created the namespace "${name}" concurrently, and a node older than 0.8.0 applied your settings to it. Check its settings and placement.`,
    { namespace: name },
  );
}
