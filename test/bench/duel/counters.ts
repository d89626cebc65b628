import pg from 'pg';

/**
 * The CPU time of all threads, rows written, syncs of the commit log, messages to other nodes, bytes allocated on V8's heap, system
 * calls that read or write, and promises. These are of the nodes. An application adds its CPU time, and the time that its calls took.
 */
const COUNTERS = [
  'micros',
  'rows',
  'syncs',
  'messages',
  'bytes',
  'calls',
  'promises',
  'applicationMicros',
  'elapsedMicros',
] as const;
export type Counters = Readonly<Record<(typeof COUNTERS)[number], number>>;

export function countersBy(countOf: (name: keyof Counters) => number): Counters {
  return Object.fromEntries(COUNTERS.map((name) => [name, countOf(name)])) as Counters;
}

export function sumOf(all: readonly Partial<Counters>[]): Counters {
  return countersBy((name) => all.reduce((sum, one) => sum + (one[name] ?? 0), 0));
}

/** The CPU time of the nodes and the application. */
export function totalMicros({ micros, applicationMicros }: Counters): number {
  return micros + applicationMicros;
}

/** Each row that a store writes gets its next sequence number. */
export async function reportedByNode(url: string): Promise<Partial<Counters>> {
  const { store } = (await (await fetch(`${url}/health/`)).json()) as { store: { sequence: number } };
  const metrics = await (await fetch(`${url}/metrics`)).text();
  const frames = [...metrics.matchAll(/^meridian_peer_sent_frames_total\S* (\S+)/gm)];
  return { rows: store.sequence, messages: frames.reduce((sum, [, count]) => sum + Number(count), 0) };
}

/** Each transaction that writes takes the next id, and waits for one sync. */
export async function reportedByDatabase(url: string): Promise<Partial<Counters>> {
  const client = new pg.Client(url);
  await client.connect();
  const { rows } = await client
    .query('SELECT pg_snapshot_xmax(pg_current_snapshot()) AS id')
    .finally(() => client.end());
  return { syncs: Number(rows[0].id) };
}
