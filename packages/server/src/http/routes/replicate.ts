// The `/replicate` routes: importing versioned records, on-demand anti-entropy, and the change feed.

import { invalidBody } from '@meridian/core/base/errors';
import { Type } from 'typebox';
import { inTimeSlices } from '../../admission/time-slices.ts';
import type { App, HttpContext } from '../http-context.ts';
import { allowNoBody } from '../request/body-parser.ts';
import { RECORDS_ADVICE } from '../request/body-shapes.ts';
import { checkRegion } from '../request/call.ts';
import { jsonRoute } from '../response/typed-route.ts';
import {
  checkRecords,
  compileValidatorExceptRecords,
  PortableRecordSchema,
  PortableRecordsBody,
} from './portable-records.ts';
import { jsonResponse, operationResponses, responses, WRITE_ERRORS } from './responses.ts';
import { model, OptionsHeaders, OptionsQuery, strictModel, strictObject } from './schemas.ts';

const CHANGES_LIMIT_DEFAULT = 100;
const CHANGES_LIMIT_MAX = 1000;

const NonNegativeInteger = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER });
const MergeCounts = model('MergedRecordCounts', {
  applied: Type.Integer({ description: 'Records that changed this store.' }),
  ignored: Type.Integer({ description: 'Records that this store already had.' }),
  concurrent: Type.Integer({ description: 'Applied records whose key now has several concurrent values.' }),
});
const SyncCounts = model('SyncResult', {
  partitionsCompared: Type.Integer(),
  partitionsDifferent: Type.Integer(),
  recordsSent: Type.Integer(),
  recordsReceived: Type.Integer(),
  tookMs: Type.Number(),
  incompleteStores: Type.Optional(
    Type.Array(Type.String(), {
      description:
        'The compared stores that have lost rows, if any. They differ from the others until they are refilled.',
    }),
  ),
});
const Changes = model('ChangePage', {
  store: Type.String(),
  changes: Type.Array(model('ChangedRecord', { sequence: Type.Integer(), record: PortableRecordSchema })),
  upTo: Type.Integer({ description: 'Pass this as `since` in the next request.' }),
  isComplete: Type.Boolean({ description: 'Whether there are no further changes.' }),
});

const tags = ['Between regions'];

export function replicationRoutes(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'POST',
    url: '/replicate/',
    config: { body: 'records', isIdempotent: true },
    validatorCompiler: compileValidatorExceptRecords,
    preValidation: ({ body }, _reply, done) =>
      done(
        Array.isArray((body as { records?: unknown } | null)?.records)
          ? undefined
          : invalidBody(RECORDS_ADVICE, { field: 'records' }),
      ),
    schema: {
      tags,
      operationId: 'replicate',
      summary: 'Merge versioned records',
      description:
        'Merges records as replication between regions does, such as those of another cluster. Idempotent. ' +
        '`records` takes the `record` of each change from `GET /replicate/changes`.\n\n' +
        'It cannot carry writes across a network partition. If a record contains a write by a store of this cluster ' +
        'that this node does not know of yet, the node verifies it with that store. So the request fails with ' +
        '`503 REPLICA_UNAVAILABLE` while the store is unreachable.',
      querystring: OptionsQuery,
      headers: OptionsHeaders,
      body: PortableRecordsBody,
      response: operationResponses({ 200: jsonResponse('The result of the merge.', MergeCounts) }, [
        'INVALID_KEY',
        'NAMESPACE_CONFLICT',
        'UPGRADE_NOT_READY',
        'QUOTA_EXCEEDED',
        ...WRITE_ERRORS,
      ]),
    },
    respond: async (service, options, request) => {
      const { records } = request.body;
      await inTimeSlices(checkRecords(records, http.limits.valueBytesMax));
      return { body: await service.recordImport.importRecords(records, options) };
    },
  });
  jsonRoute(app, http, {
    method: 'POST',
    url: '/replicate/sync',
    config: { body: 'json', isIdempotent: true },
    preValidation: allowNoBody,
    schema: {
      tags,
      operationId: 'syncRegions',
      summary: 'Compare data with one or all regions, and repair differences on both sides',
      querystring: OptionsQuery,
      headers: OptionsHeaders,
      body: strictModel('SyncScope', { region: Type.Optional(Type.String()), namespace: Type.Optional(Type.String()) }),
      response: operationResponses(
        { 200: jsonResponse('The differences that were found and repaired.', SyncCounts) },
        WRITE_ERRORS,
      ),
    },
    respond: async (service, options, request) => {
      const { region, namespace } = request.body;
      if (region !== undefined) checkRegion(http, region);
      return { body: await service.storeComparison.compareRegions(region, namespace, options) };
    },
  });
  jsonRoute(app, http, {
    method: 'GET',
    url: '/replicate/changes',
    schema: {
      tags,
      operationId: 'getChanges',
      summary: 'List the changes of this store after a sequence number',
      querystring: strictObject({
        since: Type.Optional(Type.Integer({ ...NonNegativeInteger, default: 0 })),
        limit: Type.Optional(Type.Integer({ minimum: 1, maximum: CHANGES_LIMIT_MAX, default: CHANGES_LIMIT_DEFAULT })),
        namespace: Type.Optional(Type.String()),
      }),
      response: responses(
        { 200: jsonResponse('Changes in order. Each key appears once, at its latest change.', Changes) },
        ['NAMESPACE_NOT_FOUND', 'CHANGES_FORGOTTEN', 'STORE_UNAVAILABLE'],
      ),
    },
    respond: async (service, options, request) => {
      const { since, limit, namespace } = request.query;
      const body = await service.changeFeed.after(since ?? 0, limit ?? CHANGES_LIMIT_DEFAULT, namespace, options);
      return { body };
    },
  });
}
