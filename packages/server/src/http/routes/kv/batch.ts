import { PAUSE_BYTES } from '@meridian/core/json/scanner';
import { MeridianError } from '@meridian/core/wire/errors';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { Type } from 'typebox';
import { checkKey } from '../../../front/check-key.ts';
import { inTurns } from '../../../front/turns.ts';
import type { AnswerHead, WithSession, WriteAnswer } from '../../../node/service/key-values.ts';
import type { RequestOptions } from '../../../node/service/request.ts';
import type { Service } from '../../../node/service/service.ts';
import type { App, HttpContext } from '../../http-context.ts';
import { binaryText, JsonWriter } from '../../json/writer.ts';
import { BATCH_OPERATIONS_MAX, batchAnswerBytesMax } from '../../limits.ts';
import { countOperations, namespaceOf, readOptionsOf, serviceOf } from '../../request/call.ts';
import { contextOfEnvelope, valueOfEnvelope } from '../../request/envelope.ts';
import { sessionHeader, versionText, writeEnvelope, writtenText } from '../../response/envelope.ts';
import { routeHandler } from '../../response/handler.ts';
import { publicError, renderProblem } from '../../response/problem.ts';
import { commonHeaders, finishInTurns, JSON_TYPE, sendBody } from '../../response/send.ts';
import { headedAnswer, operationResponses, WRITE_ERRORS } from '../responses.ts';
import {
  type Base,
  model,
  NamespaceParams,
  NoParams,
  OptionsHeaders,
  ReadingQuery,
  StalenessHeader,
  strictModel,
} from '../schemas.ts';
import { BatchReads } from './batch-reads.ts';
import { editOfOperation, operationSchema, Results, type SentOperation, statusText } from './operations.ts';

const Batch = strictModel('Batch', {
  operations: Type.Array(operationSchema<SentOperation>('Batch'), { maxItems: BATCH_OPERATIONS_MAX }),
});

/** What the operations of one batch share. */
interface Batch {
  readonly http: HttpContext;
  readonly service: Service;
  readonly namespace: string;
  readonly reads: BatchReads;
  /** No operation begins later, in terms of `performance.now()`. */
  readonly beginsUntilMs: number;
}

export function batchRoute(app: App, http: HttpContext, base: Base): void {
  app.route({
    method: 'POST',
    url: `${base}/kv/batch`,
    config: { body: 'batch' },
    schema: {
      tags: ['Keys and values'],
      operationId: 'batch',
      summary: 'Many operations in one request',
      description: `Each operation succeeds or fails on its own. Operations on the same key run in order, all others at the same time. The values that the batch reads may take ${batchAnswerBytesMax(http.limits.valueBytesMax)} bytes of the answer. Reads beyond that fail with \`VALUE_TOO_LARGE\`: send them again in another batch. Operations that have not begun after ${http.limits.batchTimeoutMs} ms fail with \`RATE_LIMITED\`.`,
      params: base === '' ? NoParams : NamespaceParams,
      querystring: ReadingQuery,
      // A receipt is about one operation.
      headers: Type.Object({ ...Type.Omit(OptionsHeaders, ['Meridian-Receipt']).properties, ...StalenessHeader }),
      body: Batch,
      response: operationResponses(
        { 200: headedAnswer('One result for each operation.', model('BatchResults', { results: Results })) },
        ['QUOTA_EXCEEDED', ...WRITE_ERRORS],
      ),
    },
    handler: routeHandler(http, batch),
  });
}

/** The answer to one operation: its JSON, and the session after it, if it has shown the client anything. */
interface Result {
  readonly body: JsonWriter;
  readonly seen?: WithSession | undefined;
}

async function batch(http: HttpContext, request: FastifyRequest, reply: FastifyReply): Promise<void> {
  const { operations } = request.body as { operations: readonly SentOperation[] };
  const options = readOptionsOf(http, request);
  refuseConditions(request);
  const service = serviceOf(http, request);
  countOperations(http, service, options, operations.length);
  const namespace = namespaceOf(request);
  if (operations.length > 0) await service.namespaces.find(namespace, options);
  const shared: Batch = {
    http,
    service,
    namespace,
    reads: new BatchReads(batchAnswerBytesMax(http.limits.valueBytesMax), (bytes) =>
      http.unsent.admit(reply.raw, bytes),
    ),
    beginsUntilMs: performance.now() + http.limits.batchTimeoutMs,
  };
  const results = await runInKeyOrder(operations, options, (operation, its) => perform(shared, operation, its));
  const sessions = results.map(({ seen }) => seen).filter((seen) => seen !== undefined);
  const session = sessionHeader(sessions.length === 0 ? '' : service.tokens.joinSessions(sessions));
  const headers = `${commonHeaders(request.id, JSON_TYPE)}${session}Meridian-Region: ${service.region}\r\n`;
  const body = bodyOf(results);
  http.unsent.count(reply.raw, body.byteLength);
  sendBody(http, reply.raw, headers, body);
}

/** Runs operations on the same key in order. Each continues the session of the last successful one before it. */
async function runInKeyOrder(
  operations: readonly SentOperation[],
  options: RequestOptions,
  run: (operation: SentOperation, options: RequestOptions) => Promise<Result>,
): Promise<readonly Result[]> {
  const last = new Map<string, Promise<Result>>();
  const sessions = new Map<string, WithSession>();
  const begin = (operation: SentOperation): Promise<Result> => {
    const { key } = operation;
    const result =
      last.get(key)?.then(({ seen }) => {
        if (seen) sessions.set(key, seen);
        const session = sessions.get(key)?.session;
        return run(operation, session === undefined ? options : { ...options, session });
      }) ?? run(operation, options);
    last.set(key, result);
    return result;
  };
  return Promise.all(await inTurns(beginAll(operations, begin)));
}

/** Begins all operations, and pauses after large values with `yield`. */
function* beginAll(
  operations: readonly SentOperation[],
  begin: (operation: SentOperation) => Promise<Result>,
): Generator<void, readonly Promise<Result>[]> {
  const running: Promise<Result>[] = [];
  let bytes = 0;
  for (const operation of operations) {
    if (bytes >= PAUSE_BYTES) {
      yield;
      bytes = 0;
    }
    running.push(begin(operation));
    if (operation.op === 'put') bytes += operation.value.length;
    else if (operation.op === 'merge') bytes += operation.merge?.length ?? 0;
    else if (operation.op === 'increment') bytes += operation.increment?.length ?? 0;
  }
  return running;
}

async function perform(batch: Batch, operation: SentOperation, options: RequestOptions): Promise<Result> {
  const { http, service, namespace } = batch;
  try {
    const key = checkKey(operation.key);
    if (operation.op === 'get') return await performGet(batch, key, options);
    checkTime(batch);
    if (operation.op === 'put') {
      const sent = valueOfEnvelope(operation, http.limits.valueBytesMax);
      const value = sent instanceof Promise ? await sent : sent;
      return written(key, await service.keyValues.put(namespace, key, value, contextOfEnvelope(operation), options));
    }
    if (operation.op !== 'delete') {
      const checked = editOfOperation(operation, http.limits.valueBytesMax);
      const edit = checked instanceof Promise ? await checked : checked;
      return written(key, await service.keyValues.edit(namespace, key, edit, options));
    }
    const answer = await service.keyValues.delete(namespace, key, operation.context, options);
    if (!answer.existed) return notFound(key, answer.head, options);
    const body = statusText(204);
    body.ascii(`"key":`);
    body.string(key);
    body.ascii(`,"context":"${answer.head.context}"${versionText(answer.head.version)}}`);
    return { body, seen: answer.head };
  } catch (thrown) {
    return failed(http, thrown, options);
  }
}

function written(key: string, answer: WriteAnswer): Result {
  const body = statusText(answer.existed ? 200 : 201);
  body.ascii(writtenText(key, answer));
  return { body, seen: answer.head };
}

/**
 * Refuses to begin an operation too late. The client may have given up on the batch and written the key again, and a delayed
 * write would replace the newer value. @throws SHUTTING_DOWN, RATE_LIMITED
 */
function checkTime({ http, beginsUntilMs }: Batch): void {
  if (http.isStopping) throw new MeridianError('SHUTTING_DOWN', 'This node is stopping. Nothing was done.');
  if (performance.now() <= beginsUntilMs) return;
  const { batchTimeoutMs } = http.limits;
  throw new MeridianError(
    'RATE_LIMITED',
    `This operation could not begin within ${batchTimeoutMs} ms, because earlier operations of the batch took too long. Nothing was done. Send it again.`,
    { batchTimeoutMs },
  );
}

async function performGet(batch: Batch, key: string, options: RequestOptions): Promise<Result> {
  const { http, service, namespace, reads } = batch;
  const answer = await reads.get((onUnpacking) => {
    checkTime(batch);
    return service.keyValues.get(namespace, key, { ...options, onUnpacking });
  });
  if (!answer) return noRoom(http, key, options);
  if (answer.values.length === 0) return notFound(key, answer.head, options);
  const body = statusText(200);
  const { context, version } = answer.head;
  writeEnvelope(body, { key, context, version, values: answer.values });
  return { body: await finishInTurns(body), seen: answer.head };
}

/** Has the context of the deletion, which the next write needs to replace it. */
function notFound(key: string, head: AnswerHead, options: RequestOptions): Result {
  const error = new MeridianError('KEY_NOT_FOUND', 'The key has no value here.', { key, context: head.context });
  return { body: problemText(error, options.requestId), seen: head };
}

/** Returns the old session token: the client has not seen this value. */
function noRoom(http: HttpContext, key: string, options: RequestOptions): Result {
  const bytesMax = batchAnswerBytesMax(http.limits.valueBytesMax);
  const error = new MeridianError(
    'VALUE_TOO_LARGE',
    `The values in the answer to a batch may take ${bytesMax} bytes together. Read this one in another batch, or on its own.`,
    { key, bytesMax },
  );
  return {
    body: problemText(error, options.requestId),
    seen: options.session ? { session: options.session } : undefined,
  };
}

function failed(http: HttpContext, thrown: unknown, options: RequestOptions): Result {
  const error = publicError(thrown);
  if (error.code === 'INTERNAL')
    http.log.error({ requestId: options.requestId, err: thrown }, 'operation of a batch failed');
  return { body: problemText(error, options.requestId) };
}

function problemText(error: MeridianError, requestId: string): JsonWriter {
  const body = new JsonWriter();
  body.ascii(binaryText(renderProblem(error, requestId)));
  return body;
}

function bodyOf(results: readonly Result[]): JsonWriter {
  const whole = new JsonWriter();
  whole.ascii('{"results":[');
  results.forEach((result, index) => {
    if (index > 0) whole.ascii(',');
    whole.append(result.body);
  });
  whole.ascii(']}');
  return whole;
}

/** Refuses headers with a condition, which cannot be meant for all operations of the batch. */
function refuseConditions({ headers }: FastifyRequest): void {
  for (const name of ['If-Match', 'If-None-Match', 'Idempotency-Key', 'Meridian-Overlap']) {
    if (headers[name.toLowerCase()] !== undefined)
      throw new MeridianError(
        'INVALID_PARAMETER',
        `"${name}" cannot be used with a batch. Send that write on its own.`,
        {
          parameter: name,
        },
      );
  }
}
