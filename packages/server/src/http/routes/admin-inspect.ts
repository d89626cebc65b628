// `GET /admin/inspect`: shows and compares each replica's copy of a key.

import { orUndefined } from '@meridian/core/base/or-undefined';
import { DEFAULT_NAMESPACE } from '@meridian/core/cluster/placement/namespace';
import { DESCRIBED_VALUES_MAX } from '@meridian/core/protocol/calls/operations';
import { type Static, Type } from 'typebox';
import { checkKey } from '../../admission/check-key.ts';
import { type InspectedValue, PREVIEW_BYTES_MAX } from '../../node/service/inspection.ts';
import type { App, HttpContext } from '../http-context.ts';
import { jsonRoute } from '../response/typed-route.ts';
import { jsonResponse, responses } from './responses.ts';
import { mapOf, model, nullable, strictObject, stringEnum, Time } from './schemas.ts';

const Value = model('InspectedValue', {
  preview: Type.String({ description: `The first ${PREVIEW_BYTES_MAX} bytes of the value.` }),
  encoding: stringEnum(['utf8', 'base64'], { description: 'The encoding of `preview`.' }),
  isTruncated: Type.Boolean(),
  bytes: Type.Integer({ description: 'The size of the whole value.' }),
  contentType: Type.String(),
  region: nullable(Type.String({ description: 'The region where the value was written.' })),
  time: Time,
  expiresAt: nullable(Time),
});
const Copy = model('InspectedCopy', {
  clock: mapOf(Type.Integer(), {
    title: 'VectorClock',
    description:
      'By store id, the sequence number of the latest write that this copy includes. Empty for a strong key.',
  }),
  version: nullable(Type.Integer({ description: 'The version of a strong key, or 0 if the replica has none.' })),
  hasPendingWrite: Type.Boolean({
    description: 'Whether a strong key has a later write whose outcome this replica does not know yet.',
  }),
  valueCount: Type.Integer({ description: '0 if the key is missing, deleted or expired. Above 1 if it has siblings.' }),
  values: Type.Array(Value, { description: `At most ${DESCRIBED_VALUES_MAX}, winner first.` }),
});
const Replica = model('InspectedReplica', {
  store: Type.String(),
  region: Type.String(),
  state: stringEnum(['current', 'behind', 'concurrent', 'unreachable'], {
    description: 'Compared with the replicas that responded.',
  }),
  problem: nullable(Type.String({ description: 'Why the replica is unreachable.' })),
  copy: nullable(Copy),
});
const Inspection = model('KeyInspection', {
  key: Type.String(),
  namespace: Type.String(),
  mode: stringEnum(['eventual', 'strong']),
  partition: Type.Integer(),
  replicas: Type.Array(Replica),
});

export function inspectRoute(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'GET',
    url: '/admin/inspect',
    schema: {
      tags: ['Administration'],
      operationId: 'inspectKey',
      summary: "Compare a key's replicas",
      description: 'Repairs nothing, and works during a network partition. Needs the permissions `read` and `monitor`.',
      querystring: strictObject({
        key: Type.String(),
        namespace: Type.Optional(Type.String({ default: DEFAULT_NAMESPACE })),
      }),
      response: responses({ 200: jsonResponse("The key's partition, and each replica's copy.", Inspection) }, [
        'INVALID_KEY',
        'NAMESPACE_NOT_FOUND',
      ]),
    },
    respond: async (service, options, request) => {
      const { key, namespace } = request.query;
      const inspection = await service.inspection.inspect(namespace ?? DEFAULT_NAMESPACE, checkKey(key), options);
      const replicas = inspection.replicas.map(({ copy, ...replica }) => ({
        ...replica,
        copy: copy && { ...copy, values: copy.values.map(renderValue) },
      }));
      return { body: { ...inspection, replicas } };
    },
  });
}

/** Renders a preview of one value. `start` holds the first bytes of the value, and `value.bytes` is its full size. */
function renderValue({ start, timeMs, expiresAtMs, ...value }: InspectedValue): Static<typeof Value> {
  const isTruncated = start.length < value.bytes;
  // With `stream`, a character that the truncation has split is omitted.
  const text = orUndefined(() =>
    new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(start, { stream: isTruncated }),
  );
  return {
    preview: text ?? start.toBase64(),
    encoding: text === undefined ? 'base64' : 'utf8',
    isTruncated,
    ...value,
    time: new Date(timeMs).toISOString(),
    expiresAt: expiresAtMs === null ? null : new Date(expiresAtMs).toISOString(),
  };
}
