// The HTTP routes for WAN emulation (`--wan-lab`): network partitions, latency, bandwidth and message loss.

import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import { LINK_CHANGE_LENGTH_MAX } from '@meridian/core/base/request-limits';
import { Type } from 'typebox';
import type { Caller } from '../../node/service/request.ts';
import type { Service } from '../../node/service/service.ts';
import type { App, HttpContext, WanChange, WanLab } from '../http-context.ts';
import { checkRegion } from '../request/call.ts';
import { jsonRoute } from '../response/typed-route.ts';
import { jsonResponse, responses, WRITE_ERRORS } from './responses.ts';
import { mapOf, NoQuery, strictModel } from './schemas.ts';

const Pair = Type.Unsafe<[string, string]>(Type.Array(Type.String(), { minItems: 2, maxItems: 2 }));
const WanBody = strictModel('LinkChange', {
  split: Type.Optional(
    Type.Array(Pair, {
      maxItems: 1000,
      description:
        'Pairs of regions to partition from each other. No traffic passes between them, even through a relay.',
    }),
  ),
  cut: Type.Optional(
    Type.Array(Pair, {
      maxItems: 1000,
      description: 'Pairs of regions whose direct link to cut. A third region may relay their traffic.',
    }),
  ),
  oneWay: Type.Optional(
    Type.Boolean({
      description: 'Cuts only the direction from the first region of a pair to the second.',
    }),
  ),
  heal: Type.Optional(
    Type.Literal(true, {
      description: 'Heals all network partitions and cut links. Loss, bandwidth and round-trip times are unchanged.',
    }),
  ),
  rtt: Type.Optional(
    mapOf(Type.Number({ minimum: 0, maximum: 60_000 }), {
      title: 'RoundTripTimes',
      description: 'Round-trip time in milliseconds, by `region|region`.',
    }),
  ),
  mbit: Type.Optional(
    mapOf(Type.Number({ minimum: 0, maximum: 1_000_000 }), {
      title: 'Bandwidths',
      description: 'Bandwidth in Mbit/s, by `region|region`. 0 removes the limit.',
    }),
  ),
  loss: Type.Optional(Type.Number({ minimum: 0, maximum: 0.9, description: 'The fraction of messages to drop.' })),
  everywhere: Type.Optional(Type.Boolean({ description: 'Also applies the change to the links of all other nodes.' })),
});

const tags = ['Administration'];

export function wanRoutes(app: App, http: HttpContext): void {
  const description =
    "Available only on a node started with `--wan-lab`. Affects only this node's links, unless " +
    '`everywhere` is set.';
  jsonRoute(app, http, {
    method: 'GET',
    url: '/admin/wan',
    schema: {
      tags,
      operationId: 'getLinks',
      summary: 'Read the emulated links',
      description,
      querystring: NoQuery,
      response: responses({ 200: jsonResponse('The links.', Type.Unknown()) }, ['NO_SUCH_PATH']),
    },
    respond: (service, options) => ({ body: authorizeWanEmulator(http, service, options).status() }),
  });
  jsonRoute(app, http, {
    method: 'POST',
    url: '/admin/wan',
    config: { body: 'json', isIdempotent: true },
    schema: {
      tags,
      operationId: 'changeLinks',
      summary: 'Partition, heal or slow down links',
      description,
      querystring: NoQuery,
      body: WanBody,
      response: responses({ 200: jsonResponse('The links after the change.', Type.Unknown()) }, [
        'NO_SUCH_PATH',
        ...WRITE_ERRORS,
      ]),
    },
    respond: (service, options, request) => {
      const wan = authorizeWanEmulator(http, service, options, 'change links');
      const change = request.body;
      checkLinkChange(http, change);
      if (change.everywhere && JSON.stringify(change).length > LINK_CHANGE_LENGTH_MAX)
        throw invalidBody(
          `A change for all nodes may have at most ${LINK_CHANGE_LENGTH_MAX} characters. Send it in parts.`,
        );
      const problem = wan.apply(change);
      if (problem !== undefined) throw invalidBody(problem);
      return { body: wan.status() };
    },
  });
}

/**
 * Checks the admin permission and returns the WAN emulator. `auditAction` names a change for the audit log.
 * @throws FORBIDDEN, UNAUTHENTICATED, NO_SUCH_PATH
 */
function authorizeWanEmulator(http: HttpContext, service: Service, caller: Caller, auditAction?: string): WanLab {
  service.permit('admin', caller, auditAction);
  if (http.wan) return http.wan;
  throw new MeridianError(
    'NO_SUCH_PATH',
    'This node does not emulate links. Start it with --wan-lab to use this path.',
  );
}

/** @throws INVALID_BODY */
function checkLinkChange(http: HttpContext, change: WanChange): void {
  if (Object.keys(change).length === 0)
    throw invalidBody('The body has no change. Send "split", "cut", "heal", "rtt", "mbit" or "loss".');
  for (const pair of [...(change.split ?? []), ...(change.cut ?? [])]) checkRegionPair(http, pair);
  for (const pair of Object.keys({ ...change.rtt, ...change.mbit })) checkRegionPair(http, pair.split('|'));
}

function checkRegionPair(http: HttpContext, pair: readonly string[]): void {
  if (pair.length !== 2 || pair[0] === pair[1])
    throw invalidBody('A link needs two different regions, such as "us-east|eu-central".');
  for (const region of pair) checkRegion(http, region);
}
