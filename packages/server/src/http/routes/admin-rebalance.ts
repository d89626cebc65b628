// The HTTP routes that plan, start, control and monitor a layout change.

import { invalidBody } from '@meridian/core/base/errors';
import { type Static, Type } from 'typebox';
import type { LayoutPlanResult } from '../../node/service/layout.ts';
import type { App, HttpContext } from '../http-context.ts';
import { allowNoBody } from '../request/body-parser.ts';
import { type JsonOf, jsonRoute } from '../response/typed-route.ts';
import {
  DataSizeFields,
  LayoutChangeFields,
  LayoutVersion,
  parseRequestedRegions,
  RequestedLayout,
} from './layout-schemas.ts';
import { jsonResponse, responses, WRITE_ERRORS } from './responses.ts';
import { model, NoQuery, nullable, OptionsHeaders, strictModel, stringEnum } from './schemas.ts';

const Replica = model('Replica', { store: Type.String(), region: Type.String() });
const Balance = nullable(
  model('RegionBalance', {
    stores: Type.Array(model('StoreSize', { name: Type.String(), ...DataSizeFields })),
    aboveShare: Type.Number({
      description: 'How far the fullest store exceeds its capacity-weighted share: 0.05 is 5%.',
    }),
  }),
);
const Plan = model('LayoutPlan', {
  summary: Type.String({
    description: 'A human-readable summary: whether data would move, and how to start the change.',
  }),
  version: Type.Integer({ description: 'The layout version that the plan is based on.' }),
  measuredAt: Type.String({ description: 'The store whose contents all key and byte counts are estimated from.' }),
  incompleteStores: Type.Optional(
    Type.Array(Type.String(), {
      description: 'The stores that have lost rows, if any. A change that relies on one of them waits for its refill.',
    }),
  ),
  voters: model(
    'PlannedVoters',
    {
      before: Type.Array(Type.String()),
      after: Type.Array(Type.String()),
      balanced: Type.Array(Type.String(), { description: 'The voters with `"voting": "balanced"`.' }),
    },
    { description: 'The stores that vote on the metadata, before and after the change.' },
  ),
  moves: Type.Array(
    model('PlannedMove', { from: Replica, to: Replica, partitions: Type.Integer(), ...DataSizeFields }),
    {
      description: 'The data that stores must receive, and the stores that can supply it.',
    },
  ),
  refill: model(
    'PlannedRefill',
    {
      ...DataSizeFields,
      seconds: Type.Integer({
        description:
          'The time until the last store has received its data, at `keysPerSecond` and `bytesPerSecond` per store.',
      }),
      keysPerSecond: Type.Integer(),
      bytesPerSecond: Type.Integer(),
    },
    {
      description: 'The traffic between nodes until every store holds its assigned data.',
    },
  ),
  thinner: Type.Array(
    model('ThinnerPartitions', {
      namespaces: Type.Array(Type.String()),
      partitions: Type.Integer(),
      replicasBefore: Type.Integer(),
      replicasAfter: Type.Integer(),
    }),
    { description: 'Partitions that will have fewer replicas.' },
  ),
  // `before` and `after` refer to the layout change.
  regions: Type.Array(model('PlannedRegion', { name: Type.String(), before: Balance, after: Balance }), {
    description: "How each region's data is distributed over its stores. `null`: the region does not exist.",
  }),
  zones: Type.Optional(
    Type.Array(
      model('ZoneLoss', {
        region: Type.String(),
        zone: Type.String(),
        slower: Type.Array(Type.String(), { description: 'Requests in this region must wait for another region.' }),
        withoutMajority: Type.Array(Type.String(), { description: 'Requests at levels quorum and strong fail.' }),
        withoutReplica: Type.Array(Type.String(), { description: 'All requests fail.' }),
      }),
      { description: 'For each zone, the namespaces in which some keys are affected by an outage of that zone.' },
    ),
  ),
  spread: Type.Optional(
    Type.Array(Type.String(), {
      description: 'Eventual namespaces in which atomic multi-key operations will require a common hash tag.',
    }),
  ),
  uncounted: Type.Array(Type.String(), {
    description:
      'Namespaces whose size is unknown to the estimating store. They are excluded from all key and byte ' + 'counts.',
  }),
});

const RebalanceBody = strictModel('RebalanceCommand', {
  dryRun: Type.Optional(Type.Boolean()),
  layout: Type.Optional(RequestedLayout),
  version: Type.Optional(LayoutVersion),
  action: Type.Optional(stringEnum(['pause', 'resume', 'cancel'])),
});

const tags = ['Administration'];
const Change = model('LayoutChange', LayoutChangeFields);

export function rebalanceRoutes(app: App, http: HttpContext): void {
  progressRoute(app, http);
  jsonRoute(app, http, {
    method: 'POST',
    url: '/admin/rebalance',
    config: { body: 'json', isIdempotent: true },
    preValidation: allowNoBody,
    schema: {
      tags,
      operationId: 'rebalance',
      summary: 'Plan or start a layout change',
      description:
        'By default, reports the data that the layout would move and changes nothing. Without `layout`, ' +
        'plans a rebalance of the stores in each region. With `"dryRun": false` and the plan\'s `version`, ' +
        'starts the change online. `action` pauses, resumes or cancels the change in progress.',
      querystring: NoQuery,
      headers: OptionsHeaders,
      body: RebalanceBody,
      response: responses(
        {
          200: jsonResponse(
            'The plan, or the progress of the change.',
            Type.Union([Plan, Change], { title: 'RebalanceResult' }),
          ),
          202: jsonResponse('The layout change has started.', Change),
        },
        ['LAYOUT_CONFLICT', 'OUTSIDE_RESIDENCY', 'UPGRADE_NOT_READY', 'QUORUM_UNAVAILABLE', ...WRITE_ERRORS],
      ),
    },
    respond: async (service, requestOptions, request) => {
      const { body } = request;
      const { dryRun = true, layout, action } = body;
      const options = { ...requestOptions, voting: layout?.voting, echoedVoters: layout?.voters };
      if (action !== undefined) {
        if (Object.keys(body).length > 1)
          throw invalidBody('Send "action" without other fields: it applies to the layout change in progress.');
        // `steer` pauses, resumes or cancels the layout change.
        return { body: await service.layout.steer(action, options) };
      }
      if (dryRun) {
        const plan = await service.layout.plan(layout && parseRequestedRegions(layout), options);
        return { body: { summary: summarizePlan(plan, layout !== undefined), ...renderPlan(plan) } };
      }
      const change = await service.layout.change(
        layout && parseRequestedRegions(layout),
        requirePlanVersion(body),
        options,
      );
      return { status: change.phase === 'stable' ? 200 : 202, body: change };
    },
  });
}

function progressRoute(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'GET',
    url: '/admin/rebalance',
    schema: {
      tags,
      operationId: 'getRebalance',
      summary: 'Read the progress of a layout change and what it is waiting for',
      querystring: NoQuery,
      response: responses({ 200: jsonResponse('The layout change in progress.', Change) }),
    },
    respond: (service, options) => ({ body: service.layout.status(options) }),
  });
}

function requirePlanVersion({ version }: Static<typeof RebalanceBody>): number {
  if (version !== undefined) return version;
  throw invalidBody('To change the layout, send the "version" from the plan. To get a plan, send "dryRun": true.');
}

function summarizePlan({ moves, version }: LayoutPlanResult, hasLayout: boolean): string {
  const fields = `"dryRun":false,"version":${version}`;
  const howToStart = `send {${fields}}${hasLayout ? ' with the same "layout"' : ''}.`;
  if (moves.length === 0)
    return hasLayout
      ? `No data would move. This is only a plan: to change the layout, ${howToStart}`
      : `No data would move, so there is nothing to do. To plan for other stores or regions, send them as "layout", in the form of GET /admin/layout. To begin such a change, add ${fields}.`;
  const keys = moves.reduce((sum, move) => sum + move.keys, 0);
  const stores = new Set(moves.map(({ to }) => to.store)).size;
  const amount = `about ${keys} ${keys === 1 ? 'key' : 'keys'}, to ${stores} ${stores === 1 ? 'store' : 'stores'}`;
  return `Data would move: ${amount}. This is only a plan: to begin, ${howToStart}`;
}

function renderPlan({ regions, ...plan }: LayoutPlanResult): Omit<JsonOf<typeof Plan>, 'summary'> {
  return {
    ...plan,
    regions: regions.map(({ name, before = null, after = null }) => ({ name, before, after })),
  };
}
