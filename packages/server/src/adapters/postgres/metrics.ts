// The counters that a PostgreSQL store keeps, and the Prometheus metrics that export them.

import type { AdapterMetric } from '../../ports/adapter-metric.ts';

/** Counters since the database was opened. `COUNTERS` describes each counter. */
export type PostgresCounters = ReturnType<typeof newCounters>;

export function newCounters() {
  return {
    transactions: 0,
    retries: 0,
    unknownOutcomes: 0,
    // Connections opened for transactions: the initial connection, plus one after each lost connection.
    connections: 0,
    readsDisconnected: 0,
    poolWaits: 0,
  };
}

/** Each value is exported under two names: as a gauge, which older dashboards use, and as a counter. */
const COUNTERS: Readonly<Record<keyof PostgresCounters, readonly [gauge: string, counter: string, help: string]>> = {
  transactions: ['postgres_turns', 'postgres_transactions_total', 'Transactions started'],
  retries: [
    'postgres_retries',
    'postgres_repeated_attempts_total',
    'Attempts after the first, of transactions and reads',
  ],
  unknownOutcomes: [
    'postgres_doubts',
    'postgres_unanswered_commits_total',
    'Commits whose response was lost, so that their outcome was looked up',
  ],
  connections: ['postgres_connections', 'postgres_write_connections_total', 'Connections opened for transactions'],
  readsDisconnected: [
    'postgres_reads_disconnected',
    'postgres_lost_read_connections_total',
    'Connections for reads that were lost',
  ],
  poolWaits: ['postgres_pool_waits', 'postgres_delayed_reads_total', 'Reads that had to wait for a connection'],
};

export function postgresMetrics(counters: PostgresCounters): readonly AdapterMetric[] {
  return Object.entries(COUNTERS).map(([field, [gauge, counter, help]]) => ({
    gauge,
    counter,
    help,
    read: () => counters[field as keyof PostgresCounters],
  }));
}
