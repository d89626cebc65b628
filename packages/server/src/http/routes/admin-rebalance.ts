import { invalidBody } from '@meridian/core/base/errors';
import { type Static, Type } from 'typebox';
import type { LayoutPlanAnswer } from '../../node/service/layout.ts';
import type { App, HttpContext } from '../http-context.ts';
import { allowNoBody } from '../request/body-parser.ts';
import { jsonHandler } from '../response/handler.ts';
import { ChangeFields, LayoutVersion, regionsOf, Size, WantedLayout } from './layout-schemas.ts';
import { jsonAnswer, responses, WRITE_ERRORS } from './responses.ts';
import { model, NoQuery, nullable, OptionsHeaders, oneOf, strictModel } from './schemas.ts';

const Replica = model('Replica', { store: Type.String(), region: Type.String() });
const Balance = nullable(
  model('RegionBalance', {
    stores: Type.Array(model('StoreSize', { name: Type.String(), ...Size })),
    aboveShare: Type.Number({
      description: 'How far the fullest store is above its share by capacity: 0.05 is 5%.',
    }),
  }),
);
const Plan = model('LayoutPlan', {
  summary: Type.Optional(
    Type.String({ description: 'For people: whether anything would move, and how to begin. Since 0.8.0.' }),
  ),
  version: Type.Integer({ description: 'The version of the layout on which the plan was made.' }),
  measuredAt: Type.String({ description: 'All keys and bytes are estimates from what this store holds.' }),
  moves: Type.Array(model('PlannedMove', { from: Replica, to: Replica, partitions: Type.Integer(), ...Size }), {
    description: 'What stores must get, and from which store they can.',
  }),
  refill: model(
    'PlannedRefill',
    {
      ...Size,
      seconds: Type.Integer({ description: 'Until the last store is filled, at the two rates for each store.' }),
      keysPerSecond: Type.Integer(),
      bytesPerSecond: Type.Integer(),
    },
    {
      description: 'What the nodes send each other until all stores have what they must hold.',
    },
  ),
  thinner: Type.Array(
    model('ThinnerPartitions', {
      namespaces: Type.Array(Type.String()),
      partitions: Type.Integer(),
      replicasBefore: Type.Integer(),
      replicasAfter: Type.Integer(),
    }),
    { description: 'Partitions with fewer replicas afterwards.' },
  ),
  regions: Type.Array(model('PlannedRegion', { name: Type.String(), before: Balance, after: Balance }), {
    description: 'How the data of each region is spread over its stores. `null`: there is no such region.',
  }),
  zones: Type.Optional(
    Type.Array(
      model('ZoneLoss', {
        region: Type.String(),
        zone: Type.String(),
        slower: Type.Array(Type.String(), { description: 'Requests in this region wait for another one.' }),
        withoutMajority: Type.Array(Type.String(), { description: 'Requests at levels quorum and strong fail.' }),
        withoutReplica: Type.Array(Type.String(), { description: 'All requests fail.' }),
      }),
      { description: 'For each zone, the namespaces in which some keys suffer while it is down.' },
    ),
  ),
  spread: Type.Optional(
    Type.Array(Type.String(), {
      description: 'Eventual namespaces in which an atomic step will need keys with a common hash tag.',
    }),
  ),
  uncounted: Type.Array(Type.String(), {
    description: 'Namespaces whose size that store does not know. They are left out of all keys and bytes.',
  }),
});

const RebalanceBody = strictModel('RebalanceCommand', {
  dryRun: Type.Optional(Type.Boolean()),
  layout: Type.Optional(WantedLayout),
  version: Type.Optional(LayoutVersion),
  action: Type.Optional(oneOf(['pause', 'resume', 'cancel'])),
});

const tags = ['Administration'];
const Change = model('LayoutChange', ChangeFields);

export function rebalanceRoutes(app: App, http: HttpContext): void {
  progressRoute(app, http);
  app.route({
    method: 'POST',
    url: '/admin/rebalance',
    config: { body: 'json', isIdempotent: true },
    preValidation: allowNoBody,
    schema: {
      tags,
      operationId: 'rebalance',
      summary: 'Plan another layout, or change to it',
      description:
        'Says what the layout would move, and changes nothing; without `layout`, what would even out the stores of each region. With `"dryRun": false` and the `version` of the plan, begins to change to it while the cluster runs. `action` pauses, resumes or cancels the change that is under way.',
      querystring: NoQuery,
      headers: OptionsHeaders,
      body: RebalanceBody,
      response: responses(
        {
          200: jsonAnswer(
            'The plan, or how far the change is.',
            Type.Union([Plan, Change], { title: 'RebalanceResult' }),
          ),
          202: jsonAnswer('The change has begun.', Change),
        },
        ['LAYOUT_CONFLICT', 'UPGRADE_NOT_READY', 'QUORUM_UNAVAILABLE', ...WRITE_ERRORS],
      ),
    },
    handler: jsonHandler(http, async (service, options, request) => {
      const body = request.body as Static<typeof RebalanceBody>;
      const { dryRun = true, layout, action } = body;
      if (action !== undefined) {
        if (Object.keys(body).length > 1)
          throw invalidBody('Send "action" without other fields: it is for the present change.');
        return { body: await service.layout.steer(action, options) };
      }
      if (dryRun) {
        const plan = await service.layout.plan(layout && regionsOf(layout), options);
        return { body: { summary: summaryOf(plan, layout !== undefined), ...planBody(plan) } };
      }
      const change = await service.layout.change(layout && regionsOf(layout), versionOf(body), options);
      return { status: change.phase === 'stable' ? 200 : 202, body: change };
    }),
  });
}

function progressRoute(app: App, http: HttpContext): void {
  app.route({
    method: 'GET',
    url: '/admin/rebalance',
    schema: {
      tags,
      operationId: 'getRebalance',
      summary: 'Read how far the change of the layout is, and what it waits for',
      querystring: NoQuery,
      response: responses({ 200: jsonAnswer('The change that is under way.', Change) }),
    },
    handler: jsonHandler(http, (service, options) => ({ body: service.layout.status(options) })),
  });
}

function versionOf({ version }: Static<typeof RebalanceBody>): number {
  if (version !== undefined) return version;
  throw invalidBody('To change the layout, send the "version" from the plan. "dryRun": true makes the plan.');
}

function summaryOf({ moves, version }: LayoutPlanAnswer, hasLayout: boolean): string {
  const fields = `"dryRun":false,"version":${version}`;
  const begin = `send {${fields}}${hasLayout ? ' with the same "layout"' : ''}.`;
  if (moves.length === 0)
    return hasLayout
      ? `No data would move. This is only a plan: to change the layout, ${begin}`
      : `No data would move, so there is nothing to do. To plan for other stores or regions, send them as "layout", in the form of GET /admin/layout. To begin such a change, add ${fields}.`;
  const keys = moves.reduce((sum, move) => sum + move.keys, 0);
  const stores = new Set(moves.map(({ to }) => to.store)).size;
  const amount = `about ${keys} ${keys === 1 ? 'key' : 'keys'}, to ${stores} ${stores === 1 ? 'store' : 'stores'}`;
  return `Data would move: ${amount}. This is only a plan: to begin, ${begin}`;
}

function planBody({ regions, ...plan }: LayoutPlanAnswer): object {
  return {
    ...plan,
    regions: regions.map(({ name, before = null, after = null }) => ({ name, before, after })),
  };
}
