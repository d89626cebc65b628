import { NEWEST } from '../../released/releases.ts';
import {
  type Contender,
  clusterContender,
  etcdContender,
  meridianContender,
  valkeyContender,
} from '../client/contenders.ts';
import { CLIENT_LOADS, type ClientLoad, titleOf } from '../client/loads.ts';
import { measureLoad, measureStarts, type Rounds, roundSeconds, warmServers } from '../client/measure.ts';
import { newSecurity } from '../client/security.ts';
import { type Figure, figure, type Target, type Unit } from '../figure.ts';
import { median, spreadOf } from '../statistics.ts';
import type { Part, PartContext } from './part.ts';

interface Comparison {
  readonly load: ClientLoad;
  /** Whether the clients of other stores run it too. */
  readonly hasOthers?: boolean;
  /** For the rate, against the last contender. */
  readonly target?: Target;
}

const { get, put, unbatchedPut, singleGet, update, strongGet, strongPut, strongUpdate, strongList, userPut, transfer } =
  CLIENT_LOADS;
const PLAIN: readonly Comparison[] = [
  { load: get, hasOthers: true },
  { load: put, hasOthers: true },
  { load: unbatchedPut },
  { load: singleGet, hasOthers: true },
  { load: update },
];
const IN_CLUSTER: readonly Comparison[] = [
  { load: strongGet, target: { atLeast: 4 } },
  { load: strongPut, target: { atLeast: 2.5 } },
  { load: strongUpdate, target: { atLeast: 3 } },
  { load: userPut, target: { atLeast: 2.5 } },
  { load: transfer, target: { atLeast: 1.1 } },
  { load: strongList },
];
const SECURE = [get, put, unbatchedPut, singleGet];

const MEASURES = [
  { field: 'callsPerSecond', suffix: '', unit: 'calls/s' },
  { field: 'applicationMicros', suffix: ': application CPU', unit: 'µs' },
  { field: 'serverMicros', suffix: ': server CPU', unit: 'µs' },
] as const;

const DURABILITY =
  'Each store is one process that syncs a write to disk before it responds: Valkey with `appendfsync always`, and etcd by default';

/** What one application process gets through the packaged client, versus the previous release and other stores. */
export const clientPart: Part = async (context) => {
  const figures = [
    ...(await plainFigures(context)),
    ...(await clusterFigures(context)),
    ...(await secureFigures(context)),
  ];
  const note = `This part has rounds of ${roundSeconds(context)} s, and CPU times are per call. ${DURABILITY}.`;
  return figures.map((one, at) => (at === 0 ? { ...one, note } : one));
};

async function plainFigures(context: PartContext): Promise<readonly Figure[]> {
  await using current = await meridianContender(context.session);
  await using baseline = await meridianContender(context.session, NEWEST);
  await using valkey = await valkeyContender(context.session);
  await using etcd = await etcdContender(context.session, 1);
  const all = [current, baseline, valkey, etcd];
  const figures: Figure[] = [];
  for (const comparison of PLAIN)
    figures.push(...(await compare(context, comparison.hasOthers ? all : [current, baseline], comparison)));
  const what = 'from import to the first result';
  context.say(what);
  return [...figures, ...detailsOf(what, 'ms', all, await measureStarts(context, all))];
}

async function clusterFigures(context: PartContext): Promise<readonly Figure[]> {
  await using current = await clusterContender(context.session);
  await using baseline = await clusterContender(context.session, NEWEST);
  await using etcd = await etcdContender(context.session, 3);
  for (const contender of [current, baseline]) await warmServers(context, contender, strongUpdate);
  const figures: Figure[] = [];
  for (const comparison of IN_CLUSTER)
    figures.push(...(await compare(context, [current, baseline, etcd], comparison, ', three nodes')));
  return figures;
}

async function secureFigures(context: PartContext): Promise<readonly Figure[]> {
  const security = newSecurity(context.session);
  await using current = await meridianContender(context.session, undefined, security);
  await using baseline = await meridianContender(context.session, NEWEST, security);
  const figures: Figure[] = [];
  for (const load of SECURE)
    figures.push(...(await compare(context, [current, baseline], { load }, ', TLS and token')));
  return figures;
}

async function compare(
  context: PartContext,
  contenders: readonly Contender[],
  { load, target }: Comparison,
  setting = '',
): Promise<readonly Figure[]> {
  const what = titleOf(load) + setting;
  context.say(what);
  const samples = Object.entries(await measureLoad(context, contenders, load));
  return MEASURES.flatMap(({ field, suffix, unit }) => {
    const rounds = Object.fromEntries(samples.map(([name, all]) => [name, all.map((one) => one[field])]));
    return detailsOf(what + suffix, unit, contenders, rounds, field === 'callsPerSecond' ? target : undefined);
  });
}

/** Compares the first contender with each of the others. */
function detailsOf(
  what: string,
  unit: Unit,
  [current, ...others]: readonly Contender[],
  rounds: Rounds<number>,
  target?: Target,
): readonly Figure[] {
  const own = rounds[current!.name]!;
  return others.map(({ name }) =>
    figure({
      part: 'client',
      what,
      unit,
      measured: median(own),
      spread: spreadOf(own),
      beside: { what: name, value: median(rounds[name]!) },
      target: name === others.at(-1)?.name ? target : undefined,
    }),
  );
}
