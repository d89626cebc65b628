import { RespClient } from '../../support/redis/resp-client.ts';
import { type Figure, figure } from '../figure.ts';
import { HttpClient } from '../http-client.ts';
import { freeBasePort } from '../ports.ts';
import { type Server, startNode } from '../servers.ts';
import { interleave, median } from '../statistics.ts';
import { warmUp } from '../warm-up.ts';
import { fillBy } from '../workload.ts';
import type { Part, PartContext } from './part.ts';
import { loadSides, processorTimeOf } from './throughput.ts';

const CONNECTIONS = 64;
const [FEW, MANY] = [10, 10_000];
const FIELDS_AT_ONCE = 500;
const SAMPLES_PER_ROUND = 300;
const INCREMENT_TARGET = { atMost: 1.2 };
const READ_TARGET = { atMost: 3 };
const CHANGE_MS_MAX = 3;

/** Sends one request about a field of the key that has this many. */
type Request = (fields: number, field: string) => Promise<unknown>;

/** Changes in place: an increment beside a PUT, and one field of a large object beside one of a small object. */
export const mergingPart: Part = async (context) => {
  const port = await freeBasePort(1);
  const node = await startNode(context.session, undefined, ['--redis-listen', `127.0.0.1:${port}`]);
  const [redis, http] = [new RespClient(port), new HttpClient(1)];
  try {
    return [...(await fieldFigures(context, redis, http, node)), await incrementFigure(context, node)];
  } finally {
    redis.socket.destroy();
    http.close();
    await node.stop();
  }
};

async function incrementFigure(context: PartContext, node: Server): Promise<Figure> {
  context.say(`increments beside PUT, ${CONNECTIONS} connections`);
  const shape = { servers: [node], connections: CONNECTIONS };
  const sides = {
    increment: { ...shape, kind: 'increment', keySet: 'count-' },
    put: { ...shape, kind: 'put', keySet: 'value-' },
  } as const;
  for (const { kind, keySet } of Object.values(sides)) await fillBy(node.url, kind, keySet);
  const results = await loadSides(context, sides);
  const [increment, put] = [processorTimeOf(results.increment), processorTimeOf(results.put)];
  return figure({
    part: 'merging',
    what: 'increment, mean processor time per request',
    unit: 'µs',
    measured: increment.mean,
    beside: { what: 'PUT', value: put.mean },
    target: INCREMENT_TARGET,
    note: `${increment.range} in single rounds, ${put.range} for PUT`,
  });
}

async function fieldFigures(
  context: PartContext,
  redis: RespClient,
  http: HttpClient,
  node: Server,
): Promise<readonly Figure[]> {
  const command = async (...words: readonly string[]): Promise<void> => {
    const reply = await redis.send(words);
    const isValue = typeof reply === 'string' && reply.startsWith('v');
    const isRight = words[0] === 'SISMEMBER' ? reply === 1 : typeof reply === 'number' || isValue;
    if (!isRight) throw new Error(`${words[0]} answered ${JSON.stringify(reply)}`);
  };
  const merge = (fields: number, names: readonly string[]) =>
    http.json('PATCH', `${node.url}/kv/object-${fields}`, {
      merge: Object.fromEntries(names.map((name) => [name, newValue()])),
      create: true,
    });
  context.say('writing hashes, sets and objects');
  for (const fields of [FEW, MANY])
    for (let from = 0; from < fields; from += FIELDS_AT_ONCE) {
      const names = Array.from({ length: Math.min(FIELDS_AT_ONCE, fields) }, (_none, at) => fieldOf(from + at));
      await command('HSET', `hash-${fields}`, ...names.flatMap((name) => [name, newValue()]));
      await command('SADD', `set-${fields}`, ...names);
      await merge(fields, names);
    }
  return [
    await readFigure(context, 'HGET', (fields, field) => command('HGET', `hash-${fields}`, field)),
    await readFigure(context, 'SISMEMBER', (fields, field) => command('SISMEMBER', `set-${fields}`, field)),
    await changeFigure(context, 'HSET', (fields, field) => command('HSET', `hash-${fields}`, field, newValue())),
    await changeFigure(context, 'merge', (fields, field) => merge(fields, [field])),
  ];
}

const fieldOf = (at: number): string => `field-${at}`;

let values = 0;
/** A write that changes nothing might be skipped. */
const newValue = (): string => `v${values++}`;

async function readFigure(context: PartContext, name: string, request: Request): Promise<Figure> {
  const { what, few, many } = await mediansMs(context, name, request);
  const beside = { what: `one of ${FEW}`, value: few };
  return figure({ part: 'merging', what, unit: 'ms', measured: many, beside, target: READ_TARGET });
}

async function changeFigure(context: PartContext, name: string, request: Request): Promise<Figure> {
  const { what, few, many } = await mediansMs(context, name, request);
  const beside = { what: 'the most that is allowed', value: CHANGE_MS_MAX };
  const note = `${few.toFixed(2)} ms for one of ${FEW}`;
  return figure({ part: 'merging', what, unit: 'ms', measured: many, beside, target: { atMost: 1 }, note });
}

/** The median times of requests that are sent one at a time, after a warm-up. */
async function mediansMs({ options, say }: PartContext, name: string, request: Request) {
  const what = `${name} of one field of ${MANY.toLocaleString('en')}, median`;
  say(what);
  const timesMs = (fields: number) => async () => {
    const times: number[] = [];
    for (let at = 0; at < SAMPLES_PER_ROUND; at++) {
      const field = fieldOf(Math.floor(Math.random() * fields));
      const startMs = performance.now();
      await request(fields, field);
      times.push(performance.now() - startMs);
    }
    return times;
  };
  const sides = { few: timesMs(FEW), many: timesMs(MANY) };
  for (const side of Object.values(sides)) await warmUp({ options, say }, async () => 1 / median(await side()));
  const { few, many } = await interleave(options.rounds, sides);
  return { what, few: median(few.flat()), many: median(many.flat()) };
}
