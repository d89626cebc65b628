import { Type } from 'typebox';
import type { App, HttpContext } from '../../http-context.ts';
import { checkKeyRangeBound, namespaceFromPath } from '../../request/call.ts';
import { jsonRoute } from '../../response/typed-route.ts';
import { jsonResponse, responses } from '../responses.ts';
import { model, NamespaceParams, NoQuery, OptionsHeaders, strictModel } from '../schemas.ts';

export function deletionsRoute(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'POST',
    url: '/namespaces/:ns/deletions',
    config: { body: 'json' },
    schema: {
      tags: ['Namespaces'],
      operationId: 'reportDeletion',
      summary: 'Record a deletion in the audit log',
      description:
        'For a tool that deletes a prefix key by key, like `meridian delete --prefix --save`. It deletes nothing.',
      params: NamespaceParams,
      querystring: NoQuery,
      headers: OptionsHeaders,
      body: strictModel('Deletion', {
        prefix: Type.String({ description: 'Needs the permissions to list and delete it. It is not logged.' }),
        deleted: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }),
      }),
      response: responses({ 200: jsonResponse('Recorded.', model('ReportedDeletion', { deleted: Type.Integer() })) }),
    },
    respond: async (service, options, request) => {
      const { prefix, deleted } = request.body;
      checkKeyRangeBound('prefix', prefix);
      return {
        body: { deleted: await service.listing.reportDeletion(namespaceFromPath(request), prefix, deleted, options) },
      };
    },
  });
}
