import { Type } from 'typebox';
import type { App, HttpContext } from '../http-context.ts';
import { jsonHandler } from '../response/handler.ts';
import { jsonAnswer, responses } from './responses.ts';
import { model, NoQuery, OptionsHeaders, oneOf, strictModel } from './schemas.ts';

export const UpgradeFields = {
  isFinished: Type.Boolean({
    description: 'False while an upgrade waits to be finished: nodes can go back, and new features are off.',
  }),
  waitingFor: Type.Array(Type.String(), {
    description: 'Nodes that cannot be reached or run the previous release.',
  }),
};
const Upgrade = model('UpgradeStatus', { version: Type.String(), ...UpgradeFields });

const tags = ['Administration'];

export function upgradeRoutes(app: App, http: HttpContext): void {
  app.route({
    method: 'GET',
    url: '/admin/upgrade',
    schema: {
      tags,
      operationId: 'getUpgrade',
      summary: 'Whether an upgrade waits to be finished, and for which nodes',
      querystring: NoQuery,
      response: responses({ 200: jsonAnswer('The upgrade, as this node sees it.', Upgrade) }),
    },
    handler: jsonHandler(http, (service, options) => ({ body: service.upgrade.status(options) })),
  });
  app.route({
    method: 'POST',
    url: '/admin/upgrade',
    config: { body: 'json', isIdempotent: true },
    schema: {
      tags,
      operationId: 'finishUpgrade',
      summary: 'Finish an upgrade',
      description:
        'Turns on the features that the previous release does not know. After that, no node can go back to that release.',
      querystring: NoQuery,
      headers: OptionsHeaders,
      body: strictModel('UpgradeCommand', { action: oneOf(['finish']) }),
      response: responses({ 200: jsonAnswer('All nodes have confirmed it.', Upgrade) }, [
        'INVALID_BODY',
        'UPGRADE_NOT_READY',
        'OUTCOME_UNKNOWN',
      ]),
    },
    handler: jsonHandler(http, async (service, options) => ({ body: await service.upgrade.finish(options) })),
  });
}
