import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';
import { filesBelow } from '../../support/files-below.ts';
import { AGED_KEY, agedBackup } from '../aged-backup.ts';
import { bulkLoad, LOAD_CONNECTIONS } from '../bulk-load.ts';
import { type Figure, figure } from '../figure.ts';
import { HttpClient } from '../http-client.ts';
import { serveBucket } from '../loopback-bucket.ts';
import { runOpenLoad } from '../open-loop.ts';
import { peakMemory, residentMemory } from '../resident-memory.ts';
import { MERIDIAN, type Server, startNode } from '../servers.ts';
import type { Part, PartContext } from './part.ts';
import { fill } from './throughput.ts';

const part = 'backup';
const LIVE_LOAD = { connections: 50, perSecond: 200, seconds: 10 };

/** Copies a node to a directory, idle and under load, and restores that from a bucket. Then reads an old backup. */
export const backupPart: Part = async (context) => {
  const { session, options, say } = context;
  const targetOf = (name: string) => pathToFileURL(join(session.directory, name)).href;
  const keys = `${options.backupKeys.toLocaleString('en')} keys`;
  const figures: Figure[] = [];
  const node = await startNode(session);
  const http = new HttpClient(LOAD_CONNECTIONS);
  try {
    say(`loading ${keys}`);
    await bulkLoad(http, node.url, 0, options.backupKeys);
    await fill(node.url);
    await liveP99Ms(context, node);
    const normalMs = await liveP99Ms(context, node);
    say('a backup');
    const beforeMiB = residentMemory(node.pid).ownMiB;
    let seconds = 0;
    const peak = await peakMemory(node.pid, async () => {
      ({ seconds } = await command(context, ['create', targetOf('alone'), '--endpoint', node.url]));
    });
    say('a backup, while clients read and write');
    const [busyMs] = await Promise.all([
      liveP99Ms(context, node),
      command(context, ['create', targetOf('busy'), '--endpoint', node.url]),
    ]);
    figures.push(
      rate(`backup of ${keys} to a folder`, options.backupKeys / seconds, 100_000),
      figure({
        part,
        what: 'memory of the node meanwhile',
        unit: 'MiB',
        measured: peak.ownMiB,
        beside: { what: 'before', value: beforeMiB },
        target: undefined,
      }),
      figure({
        part,
        what: 'GET and PUT during a backup, p99',
        unit: 'ms',
        measured: busyMs,
        beside: { what: 'before', value: normalMs },
        target: { atMost: 1.5 },
      }),
    );
  } finally {
    http.close();
    await node.stop();
  }
  return [
    ...figures,
    await restoreFigure(context, join(session.directory, 'alone'), keys),
    ...(await agedFigures(context)),
  ];
};

async function restoreFigure(context: PartContext, directory: string, keys: string): Promise<Figure> {
  context.say('a restore');
  const bucket = await serveBucket(new Map(filesBelow(directory)));
  const empty = await startNode(context.session);
  try {
    const { seconds, peakMiB } = await command(
      context,
      ['restore', bucket.url, '--all', '--yes', '--endpoint', empty.url],
      bucket.env,
    );
    const restored = rate(`restore of ${keys} from a bucket`, context.options.backupKeys / seconds, 20_000);
    return { ...restored, note: `the command took at most ${peakMiB.toFixed(0)} MiB` };
  } finally {
    bucket.close();
    await empty.stop();
  }
}

async function agedFigures(context: PartContext): Promise<readonly Figure[]> {
  const keyFile = join(context.session.directory, 'backup.key');
  await command(context, ['key', keyFile]);
  const figures: Figure[] = [];
  for (const publicKey of [undefined, /age1\w+/.exec(readFileSync(keyFile, 'utf8'))?.[0]]) {
    const what = `35 days of three stores${publicKey ? ', encrypted' : ''}`;
    context.say(what);
    const bucket = await serveBucket(await agedBackup(publicKey));
    try {
      for (const args of [
        ['list', bucket.url],
        ['get', bucket.url, AGED_KEY],
      ].slice(publicKey ? 1 : 0)) {
        const { seconds, peakMiB } = await command(context, [...args, '--key-file', keyFile], bucket.env);
        const [measured, note] = [1_000 * seconds, `the command took at most ${peakMiB.toFixed(0)} MiB`];
        const beside = { what: 'wanted', value: 10_000 };
        figures.push(
          figure({
            part,
            what: `backup ${args[0]}, ${what}`,
            unit: 'ms',
            measured,
            beside,
            target: { atMost: 1 },
            note,
          }),
        );
      }
    } finally {
      bucket.close();
    }
  }
  return figures;
}

function rate(what: string, measured: number, wanted: number): Figure {
  return figure({
    part,
    what,
    unit: 'keys/s',
    measured,
    beside: { what: 'wanted', value: wanted },
    target: { atLeast: 1 },
  });
}

async function liveP99Ms({ session }: PartContext, { url }: Server): Promise<number> {
  const runs = await Promise.all(
    (['get', 'put'] as const).map((kind) => runOpenLoad(session, { ...LIVE_LOAD, url, kind })),
  );
  return Math.max(...runs.map(({ p99Ms }) => p99Ms));
}

/** Runs `meridian backup`. */
async function command({ session }: PartContext, args: readonly string[], env = {}) {
  const startedMs = performance.now();
  const child = session.start(MERIDIAN, ['backup', ...args], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const errors = text(child.stderr as NodeJS.ReadableStream);
  const { ownMiB } = await peakMemory(child.pid as number, async () => {
    const [code] = await once(child, 'close');
    if (code !== 0) throw new Error(`meridian backup ${args[0]}: ${await errors}`);
  });
  return { seconds: (performance.now() - startedMs) / 1_000, peakMiB: ownMiB };
}
