// The HTTP routes that read and change the cluster layout, retire a store, accept data loss, and start a node
// without peers.
// To *retire* a store is to declare it lost, so that the others stop waiting for it.

import { MeridianError } from '@meridian/core/base/errors';
import type { LayoutStore } from '@meridian/core/cluster/placement/layout';
import { Type } from 'typebox';
import type { LayoutResult } from '../../node/service/layout.ts';
import type { App, HttpContext } from '../http-context.ts';
import { formatIsoTime } from '../response/envelope.ts';
import { headerLine } from '../response/send.ts';
import { type JsonOf, type JsonResponse, jsonRoute } from '../response/typed-route.ts';
import { LayoutPhase, parseRequestedRegions, RequestedLayout } from './layout-schemas.ts';
import { jsonResponse, responses, WRITE_ERRORS } from './responses.ts';
import { model, NoQuery, nullable, OptionsHeaders, strictModel, stringEnum, Time } from './schemas.ts';

const Store = model('LayoutStore', {
  name: Type.String(),
  capacity: Type.Number({
    description: "The store's share of its region's data is this value divided by the sum for the region.",
  }),
  joined: Type.Integer({ description: 'The layout version that added the store.' }),
  zone: Type.Optional(Type.String({ description: "The store's failure domain within the region." })),
});
const Layout = model('Layout', {
  version: Type.Integer({ description: 'Increases with each change. Also returned as the `ETag`.' }),
  phase: LayoutPhase,
  regions: Type.Array(
    model('LayoutRegion', {
      name: Type.String(),
      stores: Type.Array(Store),
      formerStores: Type.Array(
        model('FormerStore', {
          ...Store.properties,
          left: Type.Integer({ description: 'The layout version that removed the store.' }),
        }),
      ),
      nodes: Type.Array(
        model('LayoutNode', { name: Type.String(), store: Type.String(), http: Type.String(), peer: Type.String() }),
      ),
    }),
  ),
  voters: Type.Array(Type.String(), {
    description: 'Changes of namespaces, tokens and the layout need a majority of these stores.',
  }),
  retired: Type.Array(
    model('RetiredStore', {
      store: Type.String(),
      retiredAt: Time,
      returnedAs: nullable(Type.String({ description: 'The id with which the store rejoined; `null` until it does.' })),
    }),
  ),
  differingNodes: Type.Array(Type.String(), {
    description: 'Nodes whose cluster files list different stores than this layout.',
  }),
});

const LoneStart = model('LoneStart', {
  node: Type.String(),
  wasWaiting: Type.Boolean({ description: '`false` if the node was already serving.' }),
});
/**
 * After a majority of a strong key's replicas has lost its data, requests for the key are rejected until an operator
 * *accepts* the loss. The key's version is then *raised* above any lost version.
 */
const AcceptedLoss = model('AcceptedLoss', {
  stores: Type.Array(Type.String(), { description: 'The stores that lost their data; empty if there was no loss.' }),
  namespaces: Type.Array(Type.String(), { description: 'The namespaces that may be missing acknowledged writes.' }),
  raised: Type.Optional(
    Type.Array(Type.String(), {
      description:
        'All strong namespaces, if their versions were raised because disks may have been rolled back to a ' +
        'snapshot.',
    }),
  ),
});

const tags = ['Administration'];
const HEADERS = { ETag: { type: 'string' } };
const LayoutErrors = ['LAYOUT_CONFLICT', 'UPGRADE_NOT_READY', 'QUORUM_UNAVAILABLE', 'OUTCOME_UNKNOWN'] as const;

export function layoutRoutes(app: App, http: HttpContext): void {
  putLayoutRoute(app, http);
  acceptLossRoute(app, http);
  startWithoutPeersRoute(app, http);
  jsonRoute(app, http, {
    method: 'GET',
    url: '/admin/layout',
    schema: {
      tags,
      operationId: 'getLayout',
      summary: 'Read the agreed cluster layout',
      querystring: NoQuery,
      headers: OptionsHeaders,
      response: responses({ 200: jsonResponse('The layout.', Layout, HEADERS) }, LayoutErrors),
    },
    respond: async (service, options) => layoutResponse(await service.layout.agreed(options)),
  });
  jsonRoute(app, http, {
    method: 'POST',
    url: '/admin/layout',
    config: { body: 'json', isIdempotent: true },
    schema: {
      tags,
      operationId: 'retireStore',
      summary: 'Retire a lost store',
      description:
        'The other stores then purge deleted data without waiting for the retired store. If that store returns, it ' +
        'bootstraps again, and the other stores receive the writes that only it holds.',
      querystring: NoQuery,
      headers: OptionsHeaders,
      body: strictModel('Retirement', { action: stringEnum(['retire']), store: Type.String() }),
      response: responses({ 200: jsonResponse('The store is retired.', Layout, HEADERS) }, [
        ...LayoutErrors,
        ...WRITE_ERRORS,
      ]),
    },
    respond: async (service, options, request) => {
      const { store } = request.body;
      return layoutResponse(await service.layout.retire(store, options));
    },
  });
}

function startWithoutPeersRoute(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'POST',
    url: '/admin/start',
    config: { body: 'json', isIdempotent: true },
    schema: {
      tags,
      operationId: 'startAlone',
      summary: 'Let this node serve before it has contacted a peer',
      description:
        'For the first node of a new cluster. Applies only to the current disk of this node, not to a replacement.',
      querystring: NoQuery,
      headers: OptionsHeaders,
      body: strictModel('LoneStartRequest', { action: stringEnum(['alone']) }),
      response: responses({ 200: jsonResponse('The node is serving.', LoneStart) }, [
        'LAYOUT_CONFLICT',
        ...WRITE_ERRORS,
      ]),
    },
    respond: async (service, options) => ({
      status: 200,
      body: await service.layout.startAlone(options),
    }),
  });
}

function acceptLossRoute(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'POST',
    url: '/admin/loss',
    config: { body: 'json', isIdempotent: true },
    schema: {
      tags,
      operationId: 'acceptLoss',
      summary: 'Accept data loss on a majority of replicas',
      description:
        'Strong keys that were being rejected are served again in their surviving state, with versions above ' +
        'the lost ones. If no loss is known, for example after all disks were rolled back to a snapshot, the ' +
        'versions of all strong namespaces are raised.',
      querystring: NoQuery,
      headers: OptionsHeaders,
      body: strictModel('LossAcceptance', { action: stringEnum(['accept']) }),
      response: responses({ 200: jsonResponse('The accepted loss.', AcceptedLoss) }, [
        ...LayoutErrors,
        ...WRITE_ERRORS,
      ]),
    },
    respond: async (service, options) => ({
      status: 200,
      body: await service.layout.acceptLoss(options),
    }),
  });
}

/** Like `POST /admin/rebalance`, for clients that read the layout, change it and write it back. */
function putLayoutRoute(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'PUT',
    url: '/admin/layout',
    config: { body: 'json', isIdempotent: true },
    schema: {
      tags,
      operationId: 'putLayout',
      summary: 'Change the layout online',
      description: '`GET /admin/rebalance` reports progress.',
      querystring: NoQuery,
      headers: Type.Object({
        ...OptionsHeaders.properties,
        'If-Match': Type.Optional(
          Type.String({ description: 'Required: the `ETag` of the layout that the client has read.' }),
        ),
      }),
      body: RequestedLayout,
      response: responses({ 202: jsonResponse('The layout change has started.', Layout, HEADERS) }, [
        ...LayoutErrors,
        'CONDITION_FAILED',
        ...WRITE_ERRORS,
      ]),
    },
    respond: async (service, options, request) => {
      const expectedVersion = parseIfMatchVersion(request.headers['if-match']);
      const { version } = await service.layout.agreed(options);
      if (version !== expectedVersion)
        throw new MeridianError(
          'CONDITION_FAILED',
          `The layout has version ${version}, not ${expectedVersion}. Read it again before you change it.`,
          { version },
        );
      const { voting, voters: echoedVoters } = request.body;
      await service.layout.change(parseRequestedRegions(request.body), version, { ...options, voting, echoedVoters });
      return { ...layoutResponse(await service.layout.agreed(options)), status: 202 };
    },
  });
}

function parseIfMatchVersion(tag: string | undefined): number {
  const [, digits] = /^"([0-9]{1,15})"$/.exec(tag ?? '') ?? [];
  if (digits !== undefined) return Number(digits);
  throw new MeridianError(
    'INVALID_PARAMETER',
    'The header "If-Match" is missing or invalid. Send the ETag of GET /admin/layout as If-Match, such as "3". This prevents concurrent changes from overwriting each other.',
  );
}

function layoutResponse(layout: LayoutResult): JsonResponse<JsonOf<typeof Layout>> {
  const { version, phase, regions, voters, retired, differingNodes } = layout;
  const body = {
    version,
    phase,
    regions: regions.map(({ name, stores, formerStores = [], nodes }) => ({
      name,
      stores: stores.map(renderStore),
      formerStores: formerStores.map((store) => ({ ...renderStore(store), left: store.left })),
      nodes: nodes.map(({ name: node, store, http, peer }) => ({ name: node, store, http, peer })),
    })),
    voters,
    retired: retired.map(({ store, retiredAtMs, returnedAs = null }) => ({
      store,
      retiredAt: formatIsoTime(retiredAtMs),
      returnedAs,
    })),
    differingNodes,
  };
  return { status: 200, body, headers: headerLine('ETag', `"${version}"`) };
}

function renderStore({ name, capacity, joined = 1, zone }: LayoutStore): JsonOf<typeof Store> {
  return { name, capacity, joined, zone };
}
