// The HTTP routes that report and finish a rolling upgrade.

import { Type } from 'typebox';
import type { App, HttpContext } from '../http-context.ts';
import { jsonRoute } from '../response/typed-route.ts';
import { jsonResponse, responses } from './responses.ts';
import { model, NoQuery, OptionsHeaders, strictModel, stringEnum } from './schemas.ts';

export const UpgradeFields = {
  isFinished: Type.Boolean({
    description: 'False until a pending upgrade is finished: nodes can be rolled back, and new features are disabled.',
  }),
  waitingFor: Type.Array(Type.String(), {
    description: 'Nodes that are unreachable or run the previous release.',
  }),
};
const Upgrade = model('UpgradeStatus', { version: Type.String(), ...UpgradeFields });

const tags = ['Administration'];

export function upgradeRoutes(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'GET',
    url: '/admin/upgrade',
    schema: {
      tags,
      operationId: 'getUpgrade',
      summary: 'Read whether an upgrade is pending, and which nodes it is waiting for',
      querystring: NoQuery,
      response: responses({ 200: jsonResponse('The upgrade status, as seen by this node.', Upgrade) }),
    },
    respond: (service, options) => ({ body: service.upgrade.status(options) }),
  });
  jsonRoute(app, http, {
    method: 'POST',
    url: '/admin/upgrade',
    config: { body: 'json', isIdempotent: true },
    schema: {
      tags,
      operationId: 'finishUpgrade',
      summary: 'Finish an upgrade',
      description:
        'Enables the features that the previous release does not support. Afterwards, no node can be rolled ' +
        'back to that release.',
      querystring: NoQuery,
      headers: OptionsHeaders,
      body: strictModel('UpgradeCommand', { action: stringEnum(['finish']) }),
      response: responses({ 200: jsonResponse('All nodes have confirmed the upgrade.', Upgrade) }, [
        'INVALID_BODY',
        'UPGRADE_NOT_READY',
        'OUTCOME_UNKNOWN',
      ]),
    },
    respond: async (service, options) => ({ body: await service.upgrade.finish(options) }),
  });
}
