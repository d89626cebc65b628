import { availableParallelism } from 'node:os';
import type { Figure } from './figure.ts';
import { isMet } from './figure.ts';
import { loadGenerator } from './load.ts';
import { HELP, type Options, type PartName, readOptions } from './options.ts';
import { accessPart } from './parts/access.ts';
import { backupPart } from './parts/backup.ts';
import { bytesPart } from './parts/bytes.ts';
import { catchUpPart } from './parts/catch-up.ts';
import { clientPart } from './parts/client.ts';
import { clusterSizePart } from './parts/cluster-size.ts';
import { comparePart } from './parts/compare.ts';
import { compressionPart } from './parts/compression.ts';
import { expiryPart } from './parts/expiry.ts';
import { farPart } from './parts/far.ts';
import { getPart } from './parts/get.ts';
import { growthPart } from './parts/growth.ts';
import { homePart } from './parts/home.ts';
import { joinPart } from './parts/join.ts';
import { lagPart } from './parts/lag.ts';
import { latencyPart } from './parts/latency.ts';
import { layoutPart } from './parts/layout.ts';
import { lossPart } from './parts/loss.ts';
import { memoryPart } from './parts/memory.ts';
import { mergingPart } from './parts/merging.ts';
import { overloadPart } from './parts/overload.ts';
import type { Part } from './parts/part.ts';
import { postgresPart } from './parts/postgres.ts';
import { postgresCachePart } from './parts/postgres-cache.ts';
import { putPart } from './parts/put.ts';
import { quorumPart } from './parts/quorum.ts';
import { redisPart } from './parts/redis.ts';
import { redisChannelsPart } from './parts/redis-channels.ts';
import { redisScriptsPart } from './parts/redis-scripts.ts';
import { regionsPart } from './parts/regions.ts';
import { roundsPart } from './parts/rounds.ts';
import { scalingPart } from './parts/scaling.ts';
import { sizePart } from './parts/size.ts';
import { strongPart } from './parts/strong.ts';
import { tlsPart } from './parts/tls.ts';
import { transactionsPart } from './parts/transactions.ts';
import { watchPart } from './parts/watch.ts';
import { ycsbPart } from './parts/ycsb.ts';
import { reportLines } from './report.ts';
import { Session } from './session.ts';

const RUN_MS_MAX = 300 * 60_000;
const EXIT = { done: 0, failed: 1, usage: 2, interrupted: 130 } as const;
const PART: Readonly<Record<PartName, Part>> = {
  client: clientPart,
  get: getPart,
  put: putPart,
  redis: redisPart,
  'redis-channels': redisChannelsPart,
  'redis-scripts': redisScriptsPart,
  merging: mergingPart,
  access: accessPart,
  tls: tlsPart,
  overload: overloadPart,
  regions: regionsPart,
  scaling: scalingPart,
  quorum: quorumPart,
  strong: strongPart,
  latency: latencyPart,
  rounds: roundsPart,
  far: farPart,
  home: homePart,
  transactions: transactionsPart,
  lag: lagPart,
  watch: watchPart,
  bytes: bytesPart,
  'catch-up': catchUpPart,
  loss: lossPart,
  layout: layoutPart,
  join: joinPart,
  compare: comparePart,
  memory: memoryPart,
  ycsb: ycsbPart,
  expiry: expiryPart,
  postgres: postgresPart,
  'postgres-cache': postgresCachePart,
  growth: growthPart,
  size: sizePart,
  backup: backupPart,
  compression: compressionPart,
  'cluster-size': clusterSizePart,
};

/** Measures the parts and prints their measurements. If the run is interrupted, it prints those of the parts that have ended. */
async function run(options: Options, session: Session): Promise<number> {
  const startedMs = performance.now();
  const load = loadGenerator(session);
  const interruption = interrupted();
  const figures: Figure[] = [];
  const failures: string[] = [];
  const say = (text: string): void => console.error(`${seconds(startedMs)}  ${text}`);
  let code: number = EXIT.done;
  for (const name of options.parts) {
    try {
      const ended = await Promise.race([PART[name]({ session, options, load, say }), interruption]);
      if (typeof ended === 'number') {
        failures.push(`${name} and the parts after it: the run was interrupted`);
        code = ended;
        break;
      }
      figures.push(...ended);
    } catch (error) {
      failures.push(`${name}: ${error instanceof Error ? error.message : String(error)}`);
      code = EXIT.failed;
      say(`${name} failed`);
    }
  }
  const machine = `Node ${process.version}, ${availableParallelism()} cores, load by ${load.name}`;
  if (options.isJson)
    console.log(JSON.stringify({ machine, figures: figures.map(withVerdict), failures }, undefined, 2));
  else {
    const shape = `medians of ${options.rounds} interleaved rounds of ${options.loadSeconds} s`;
    console.log(['', `${machine}; ${shape}; took ${seconds(startedMs)}`, '', ...reportLines(figures)].join('\n'));
    for (const failure of failures) console.log(`not measured: ${failure}`);
  }
  return code;
}

function withVerdict(one: Figure): Figure & { readonly isMet: boolean | undefined } {
  return { ...one, isMet: isMet(one) };
}

function seconds(sinceMs: number): string {
  return `${((performance.now() - sinceMs) / 1_000).toFixed(0).padStart(3)} s`;
}

/** Resolves with an exit code at the first signal, or when the run has taken too long. */
function interrupted(): Promise<number> {
  return new Promise((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => resolve(EXIT.interrupted));
    setTimeout(() => {
      console.error(`Stopped after ${RUN_MS_MAX / 60_000} minutes, because the run takes too long.`);
      resolve(EXIT.failed);
    }, RUN_MS_MAX).unref();
  });
}

function optionsOrExit(): Options {
  try {
    const options = readOptions(process.argv.slice(2));
    if (options) return options;
    console.log(HELP);
    return process.exit(EXIT.done);
  } catch (error) {
    console.error(`bench: ${(error as Error).message}`);
    return process.exit(EXIT.usage);
  }
}

const options = optionsOrExit();
const session = new Session();
const code = await run(options, session).catch((error: unknown) => {
  console.error(`bench: ${error instanceof Error ? error.message : String(error)}`);
  return EXIT.failed;
});
await session.close();
process.exit(code);
