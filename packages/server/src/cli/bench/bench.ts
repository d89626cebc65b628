// Implements `meridian bench`: creates a temporary namespace, loads records, runs a YCSB workload,
// prints the report and removes the namespace.

import { MeridianRequestError } from '@meridian/client/api/errors';
import type { NamespaceSettings } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { countText, plural } from '@meridian/client/reports/figures';
import { loadTlsOptions } from '../connection/certificates.ts';
import {
  type ClientFlags,
  clientAt,
  endpointOf,
  loadAccessToken,
  parseReadOptions,
  settingsFor,
} from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { failureText } from '../failure-text.ts';
import { onStopSignals } from '../input/stop-signals.ts';
import { printNotice, styles } from '../output/print.ts';
import { printOutcome } from '../output/results.ts';
import { loadRecords, type PreloadOptions, waitUntilReplicated } from './load-records.ts';
import { type BenchTarget, measure } from './measure.ts';
import { withProgress } from './progress.ts';
import { RecordGenerator } from './records.ts';
import { type BenchReport, type BenchSetup, buildBenchReport } from './report.ts';
import { reportLines } from './report-lines.ts';
import { deriveNamespaceSettings, TemporaryNamespace } from './temporary-namespace.ts';
import { WORKLOADS, type WorkloadName } from './workloads.ts';

interface BenchFlags extends ClientFlags, Pick<NamespaceSettings, 'mode' | 'placement' | 'localReads'> {
  readonly workload: WorkloadName;
  readonly like?: string;
  readonly records: number;
  readonly recordSize: number;
  readonly writeAllFields?: boolean;
  /** In milliseconds, like `warmUp`. */
  readonly duration: number;
  readonly warmUp: number;
  readonly rate?: number;
  readonly connections?: number;
}

interface Run {
  readonly flags: BenchFlags;
  readonly dependencies: Dependencies;
  readonly clients: readonly [MeridianClient, ...MeridianClient[]];
  readonly namespace: TemporaryNamespace;
  readonly stop: AbortSignal;
}

/**
 * The default number of connections per endpoint. A run with `--rate` gets more, so that slow round trips to another
 * continent do not leave operations waiting for a connection.
 */
const CONNECTIONS_DEFAULT = { withoutRate: 32, withRate: 256 };

export async function bench(
  endpoints: readonly string[],
  flags: BenchFlags,
  dependencies: Dependencies,
): Promise<void> {
  const endpointFlags = endpoints.length === 0 ? [flags] : endpoints.map((endpoint) => ({ endpoint }));
  const urls = new Set(endpointFlags.map((one) => endpointOf(one, dependencies)));
  const clients = [...urls].map((url) => clientAt(url, flags, dependencies)) as [MeridianClient, ...MeridianClient[]];
  const namespace = new TemporaryNamespace(clients);
  const stopping = new AbortController();
  const release = onStopSignals(
    dependencies.signals,
    () => stopping.abort(new CommandFailure(EXIT.failed, 'The run was interrupted.')),
    // A second signal exits at once, without removing the namespace.
    () => {
      const leftoverError = new Error(`The namespace ${namespace.name} may still exist. ${namespace.removalAdvice}`);
      if (namespace.mayExist) dependencies.stderr.write(failureText(leftoverError, flags.json === true));
      release();
      process.kill(process.pid, 'SIGINT');
    },
  );
  try {
    await runAndRemove({ flags, dependencies, clients, namespace, stop: stopping.signal });
  } finally {
    release();
  }
}

async function runAndRemove(run: Run): Promise<void> {
  const { flags, dependencies, namespace, stop } = run;
  try {
    const report = await runBenchmark(run);
    await printOutcome(reportLines(report, styles(dependencies).out).join('\n'), report, flags, dependencies);
    stop.throwIfAborted();
    const unsuccessful = report.failed + report.notSent;
    if (unsuccessful > 0)
      throw new CommandFailure(EXIT.failed, `${plural(unsuccessful, 'operation')} did not succeed.`);
  } catch (error) {
    // If the cleanup fails too, both errors are shown, and the original error decides the exit code.
    await remove(run).catch((removalError) =>
      dependencies.stderr.write(failureText(removalError, flags.json === true)),
    );
    throw namespace.explainError(error);
  }
  await remove(run);
}

async function remove({ namespace, flags, dependencies }: Run): Promise<void> {
  if (!namespace.mayExist) return;
  await namespace.remove();
  await printNotice(dependencies.stderr, `Removed the namespace ${namespace.name}.`, flags);
}

async function runBenchmark(run: Run): Promise<BenchReport> {
  const { flags, dependencies, clients, namespace, stop } = run;
  const { consistency, timeoutMs } = settingsFor(['consistency', 'timeoutMs'], flags, dependencies);
  const { maxStalenessMs } = parseReadOptions(flags);
  const { workload, rate, writeAllFields = false } = flags;
  const { connections = CONNECTIONS_DEFAULT[rate === undefined ? 'withoutRate' : 'withRate'] } = flags;
  const targets = await Promise.all(clients.map(fetchTarget));
  const model = flags.like === undefined ? {} : await clients[0].namespace(flags.like);
  stop.throwIfAborted();
  const created = await namespace.create(deriveNamespaceSettings(model, flags));
  const records = new RecordGenerator(flags.recordSize);
  await preload(run, { records, count: flags.records, stop });
  const { regions, ownLoad } = await measure({
    targets,
    connection: {
      ...loadTlsOptions(flags, dependencies),
      token: loadAccessToken(flags, dependencies),
      timeoutMs,
      carriesSession: consistency === 'session',
    },
    operation: {
      workload: WORKLOADS[workload],
      namespace: namespace.name,
      consistency,
      maxStalenessMs,
      records,
      preloadedCount: flags.records,
      writesAllFields: writeAllFields,
    },
    load: { durationMs: flags.duration, connections, rate: rate && rate / targets.length, overtimeMs: timeoutMs },
    warmUpMs: flags.warmUp,
    progressOutput: { stderr: dependencies.stderr, json: flags.json === true },
    stop,
  });
  const setup = {
    workload,
    namespace: created,
    ...levelOfReads(created.mode === 'strong', consistency, maxStalenessMs ?? null),
    records: flags.records,
    recordBytes: records.bytes,
    writeAllFields,
    connections,
    rate: rate ?? null,
  };
  return buildBenchReport(setup, regions, ownLoad, stop.aborted);
}

/**
 * The consistency level at which the benchmark's reads are served, for the report. A strong namespace serves reads
 * at the level `strong`, unless they request `eventual`, or specify no level and allow some staleness.
 */
function levelOfReads(
  isStrong: boolean,
  asked: BenchSetup['consistency'] | undefined,
  maxStalenessMs: number | null,
): Pick<BenchSetup, 'consistency' | 'maxStalenessMs'> {
  const isRelaxed = asked === undefined ? maxStalenessMs !== null : asked === 'eventual';
  if (isStrong && !isRelaxed) return { consistency: 'strong', maxStalenessMs: null };
  return { consistency: asked ?? 'eventual', maxStalenessMs };
}

/** Looks up the node's region. If the token lacks permission to see the region, the node's address is used as the label instead. */
async function fetchTarget(client: MeridianClient): Promise<BenchTarget> {
  const { endpoint } = client;
  try {
    return { endpoint, region: (await client.health()).region };
  } catch (error) {
    if (!(error instanceof MeridianRequestError) || error.code !== 'FORBIDDEN') throw error;
    return { endpoint, region: new URL(endpoint).host };
  }
}

/** Loads the records, and waits until each endpoint has them. A missing permission fails here, before anything is measured. */
async function preload({ flags, dependencies, clients, namespace }: Run, loading: PreloadOptions): Promise<void> {
  const { stderr } = dependencies;
  const output = { stderr, json: flags.json === true };
  const namespaceClients = clients.map(({ endpoint }) => clientAt(endpoint, flags, dependencies, namespace.name));
  const first = namespaceClients[0] as MeridianClient;
  await printNotice(
    stderr,
    `Loading ${plural(loading.count, 'record')} into the new namespace ${namespace.name}.`,
    flags,
  );
  // Scans need the `list` permission, which loading the records would not check.
  if (WORKLOADS[flags.workload].mix.some(([kind]) => kind === 'scan')) await first.listPage({ limit: 1 });
  let written = 0;
  const loadingProgress = () => ({ share: written / loading.count, text: `${countText(written)} records` });
  await withProgress(output, 'Loading', loadingProgress, () =>
    loadRecords(first, loading, (count) => {
      written = count;
    }),
  );
  let ready = 0;
  const replicationProgress = () => ({
    share: ready / namespaceClients.length,
    text: `${ready} of ${plural(namespaceClients.length, 'endpoint')}`,
  });
  const laggingEndpoints = await withProgress(output, 'Replicating', replicationProgress, async () => {
    const endpoints: string[] = [];
    for (const client of namespaceClients) {
      if (!(await waitUntilReplicated(client, loading))) endpoints.push(client.endpoint);
      ready += 1;
    }
    return endpoints;
  });
  for (const endpoint of laggingEndpoints)
    await printNotice(stderr, `${endpoint} still lacks records. Reads of them will fail.`, flags);
}
