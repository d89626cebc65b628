// Measures what an application notices of restarts, crashes and layout changes, and prints one table per front.

import { parseArgs } from 'node:util';
import type { Noticed, Tally } from './application.ts';
import { Deployment, EVENTS, FRONTS, type Front } from './deployment.ts';

const FRONT_NAMES = Object.keys(FRONTS) as Front[];
const HELP = `Measures the failed calls and the longest pauses of an application, in about three minutes per front.

  --front NAME,NAME  ${FRONT_NAMES.join(', ')} (default: all)
  --only NAME,NAME   ${EVENTS.join(', ')} (default: all)
  --replicas N       1, 2 or 3 replicas of an eventual key in the application's region (default: 1)
  --json             print the figures of each kind of call, and the errors`;

function chosen<Name extends string>(flag: string, given: string | undefined, names: readonly Name[]): readonly Name[] {
  const wanted: readonly string[] = given?.split(',') ?? names;
  const unknown = wanted.find((one) => !names.some((name) => name === one));
  if (unknown === undefined) return names.filter((name) => wanted.includes(name));
  console.error(`--${flag}: unknown name '${unknown}', expected ${names.join(', ')}`);
  return process.exit(2);
}

function tableRow(front: Front, event: string, { tallies }: Noticed): string {
  const all = [...tallies.values()];
  const sum = (field: keyof Tally): number => all.reduce((total, tally) => total + tally[field], 0);
  const longest = (list: readonly (Tally | undefined)[]): string =>
    `${(Math.max(...list.map((tally) => tally?.longestMs ?? 0)) / 1_000).toFixed(1)} s`;
  const calls = sum('succeeded') + sum('failed') + sum('inDoubt');
  const cells = [front, event, calls, sum('failed'), sum('inDoubt'), longest([tallies.get('get')]), longest(all)];
  return `| ${cells.join(' | ')} |`;
}

const { values } = parseArgs({
  options: {
    front: { type: 'string' },
    only: { type: 'string' },
    replicas: { type: 'string', default: '1' },
    json: { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false },
  },
});
if (values.help) {
  console.log(HELP);
  process.exit(0);
}
const [fronts, events] = [chosen('front', values.front, FRONT_NAMES), chosen('only', values.only, EVENTS)];
const replicas = Number(chosen('replicas', values.replicas, ['1', '2', '3'])[0]);
process.once('SIGINT', () => process.exit(130));

if (!values.json)
  console.log(`| front | event | calls | failed | in doubt | longest get | longest call |\n|${' --- |'.repeat(7)}`);
for (const front of fronts) {
  await using deployment = await Deployment.start(front, replicas);
  // That front has only one endpoint, which a rolling restart would take away.
  for (const event of events.filter((name) => front !== 'neighbour' || name !== 'rolling-restart')) {
    const noticed = await deployment.measure(event);
    const { tallies, errors, wrongResults } = noticed;
    if (values.json)
      console.log(JSON.stringify({ front, event, tallies: Object.fromEntries(tallies), errors, wrongResults }));
    else {
      console.log(tableRow(front, event, noticed));
      for (const line of [...errors, ...wrongResults.map((wrong) => `WRONG ${wrong}`)]) console.error(`  ${line}`);
    }
    if (wrongResults.length > 0) process.exitCode = 1;
  }
}
