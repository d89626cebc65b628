// A client that lost the response to a write does not know whether it was applied. It can resend the request, with the
// same write id, under the path prefix `/result-of`. That *lookup* applies nothing, and only returns the result of the
// original write (docs/internals/retries.md). This file declares both routes of each write.

import { MeridianError } from '@meridian/core/base/errors';
import { RESULT_OF_PATH_PREFIX } from '@meridian/core/base/write-id';
import type { Edit } from '@meridian/core/record/edits/edit';
import { DELETE } from '@meridian/core/record/mutation';
import type { FastifyReply, FastifyRequest, FastifySchema } from 'fastify';
import type { KeyMutation, KeyValueService, KeyWriteResult, PutValue } from '../../../node/service/key-values.ts';
import { type Outcome, unwrapOutcome } from '../../../node/service/outcome.ts';
import type { RequestOptions } from '../../../node/service/request.ts';
import type { App, HttpContext } from '../../http-context.ts';
import { serviceForCaller } from '../../request/call.ts';
import { type RequestOf, type Route, rawRoute } from '../../response/typed-route.ts';
import { addHeader } from '../../response/warning.ts';

export type WriteCalls = Pick<KeyValueService, 'put' | 'create' | 'delete' | 'edit' | 'writeEach'>;

type WriteHandler<Schema> = (
  http: HttpContext,
  request: RequestOf<Schema>,
  reply: FastifyReply,
  writes: WriteCalls,
) => Promise<void>;

/**
 * Declares the route of a write that can have an id, and the matching lookup route under `/result-of`.
 * The handler must write only through `writes`, which cannot apply anything in the lookup route.
 * The prefix is not simply stripped before routing, because every route could then be reached under it.
 */
export function writeRouteWithLookup<Schema extends FastifySchema>(
  app: App,
  http: HttpContext,
  { respond, ...route }: Route<Schema, WriteHandler<Schema>>,
): void {
  const keyValuesOf = (request: FastifyRequest): KeyValueService => serviceForCaller(http, request).keyValues;
  rawRoute<Schema>(app, http, {
    ...route,
    respond: (_http, request, reply) => respond(http, request, reply, keyValuesOf(request)),
  });
  rawRoute<Schema>(app, http, {
    ...route,
    url: RESULT_OF_PATH_PREFIX + route.url,
    schema: { ...route.schema, hide: true },
    respond: (_http, request, reply) => respond(http, request, reply, new ResultLookup(keyValuesOf(request), reply)),
  });
}

/** Stands in for the write calls during a lookup. Each call writes nothing, and returns the original write's result. */
export class ResultLookup implements WriteCalls {
  readonly #service: Pick<KeyValueService, 'resultsOf'>;
  readonly #reply: FastifyReply;
  #hasFound = false;

  constructor(service: Pick<KeyValueService, 'resultsOf'>, reply: FastifyReply) {
    this.#service = service;
    this.#reply = reply;
  }

  /** Whether at least one call has found the results of the original write. */
  get hasFoundResults(): boolean {
    return this.#hasFound;
  }

  put(namespace: string, key: string, value: PutValue, context: string | undefined, options: RequestOptions) {
    return this.#findOne(namespace, { key, action: { kind: 'put', value }, context }, options);
  }

  create(namespace: string, key: string, value: PutValue, context: string | undefined, options: RequestOptions) {
    return this.#findOne(namespace, { key, action: { kind: 'create', value }, context }, options);
  }

  delete(namespace: string, key: string, context: string | undefined, options: RequestOptions) {
    return this.#findOne(namespace, { key, action: DELETE, context }, options);
  }

  edit(namespace: string, key: string, edit: Edit, options: RequestOptions) {
    return this.#findOne(namespace, { key, action: { kind: 'edit', edit } }, options);
  }

  async writeEach(namespace: string, mutations: readonly KeyMutation[], options: RequestOptions) {
    const outcomes = await this.#service.resultsOf(namespace, mutations, options);
    // Suppose that a client wrote a key and then lost its permission. FORBIDDEN as the write's result would wrongly say
    // that the write had failed. So a permission error fails the whole lookup instead.
    const denial = outcomes.find(isDenial);
    if (denial) throw denial;
    this.#hasFound = true;
    // `batchOffset` is set if this is one of a batch's several calls. The batch marks the response after the last one.
    if (options.batchOffset === undefined) this.markReplayed();
    return outcomes;
  }

  /** Marks the response as the replayed response to the original write, rather than a response to the lookup itself. */
  markReplayed(): void {
    addHeader(this.#reply.raw, 'Meridian-Replayed', '1');
  }

  async #findOne(namespace: string, mutation: KeyMutation, options: RequestOptions): Promise<KeyWriteResult> {
    const [outcome] = await this.writeEach(namespace, [mutation], options);
    return unwrapOutcome(outcome as Outcome<KeyWriteResult>);
  }
}

function isDenial(outcome: unknown): outcome is MeridianError {
  return outcome instanceof MeridianError && (outcome.code === 'FORBIDDEN' || outcome.code === 'UNAUTHENTICATED');
}
