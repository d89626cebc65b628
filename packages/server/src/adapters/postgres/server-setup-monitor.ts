// Periodically checks the PostgreSQL server's replication, write guard and Citus setup, and produces warnings for operators.

import type { Clock } from '../../ports/clock.ts';
import type { DatabaseWarning } from '../../ports/store.ts';
import { isDistributed, queryCitusWorker } from './citus.ts';
import { PostgresFailure } from './failures.ts';
import type { PostgresReads } from './reads.ts';
import { namedStatement } from './statement.ts';
import { HAS_GUARD } from './write-guard.ts';

const CHECK_INTERVAL_MS = 10_000;
/** The longer pause after the database has rejected the query, because it will probably always do so. */
const AFTER_REJECTION_MS = 600_000;
/**
 * A longer `citus.recover_2pc_interval` causes a warning. After a Citus worker crashes, a prepared transaction keeps
 * the store's lock until Citus next recovers such transactions, by default once a minute.
 */
const RECOVERY_MS_MAX = 5_000;

interface ServerSetup {
  readonly hasStandbys: boolean;
  readonly synchronousStandbys: string;
  readonly synchronousCommit: string;
  readonly fsync: string;
  /** `citus.recover_2pc_interval`, where -1 means never. `null` if the database lacks the extension. */
  readonly citusRecoveryMs: number | null;
}

/**
 * Returns a `ServerSetup`. An ordinary role sees the rows of `pg_stat_replication`, but not their `sync_state`. Logical subscribers and
 * backup tools are listed there too. An inactive physical slot belongs to a standby that is down.
 */
const SETUP = namedStatement(
  'setup',
  `SELECT json_build_object(
    'hasStandbys', EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'physical' AND NOT active)
      OR EXISTS (SELECT FROM pg_stat_replication WHERE application_name !~ '^(pg_basebackup|pg_receivewal|barman_)'
        AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'logical' AND active_pid = pid)),
    'synchronousStandbys', current_setting('synchronous_standby_names'),
    'synchronousCommit', current_setting('synchronous_commit'),
    'fsync', current_setting('fsync'),
    'citusRecoveryMs', (SELECT setting::int FROM pg_settings WHERE name = 'citus.recover_2pc_interval'
      AND EXISTS (SELECT FROM pg_extension WHERE extname = 'citus')))`,
);

/** Checks the server's setup repeatedly, because operators and Patroni change it while nodes run. */
export class ServerSetupMonitor {
  /** Whether the schema is on a Citus worker. */
  isDistributed = false;
  readonly #reads: PostgresReads;
  readonly #schema: string;
  readonly #clock: Clock;
  readonly #unguarded: DatabaseWarning;
  #isGuarded = true;
  #serverWarnings: readonly DatabaseWarning[] = [];
  #dueAtMs = Number.NEGATIVE_INFINITY;
  #runningCheck: Promise<void> | undefined;

  /** `unguarded` is the warning for a schema without the write guard. */
  constructor(reads: PostgresReads, schema: string, clock: Clock, unguarded: DatabaseWarning) {
    this.#reads = reads;
    this.#schema = schema;
    this.#clock = clock;
    this.#unguarded = unguarded;
  }

  /** Each text is shown after the node's name, so "its" refers to the node. */
  get warnings(): readonly DatabaseWarning[] {
    return this.#isGuarded ? this.#serverWarnings : [...this.#serverWarnings, this.#unguarded];
  }

  /** Never rejects: after a failure, the previous result is kept. */
  runIfDue(): Promise<void> | undefined {
    if (this.#clock.monotonicMs() < this.#dueAtMs) return undefined;
    this.#runningCheck ??= this.#inspect()
      .then(() => CHECK_INTERVAL_MS, pauseAfterFailure)
      .then((pauseMs) => {
        this.#dueAtMs = this.#clock.monotonicMs() + pauseMs;
        this.#runningCheck = undefined;
      });
    return this.#runningCheck;
  }

  async #inspect(): Promise<void> {
    // First, because other engines reject the next query.
    this.#isGuarded = (await this.#reads.run(HAS_GUARD, this.#schema)).length > 0;
    const server = parseSetup((await this.#reads.run(SETUP))[0]?.[0]);
    const { citusRecoveryMs } = server;
    this.isDistributed = citusRecoveryMs !== null && (await isDistributed(this.#reads, this.#schema));
    const citusWarnings = citusRecoveryMs === null ? [] : await this.#citusWarnings(citusRecoveryMs);
    this.#serverWarnings = [...standbyWarnings('database', server), ...citusWarnings];
  }

  async #citusWarnings(recoveryMs: number): Promise<readonly DatabaseWarning[]> {
    if (!this.isDistributed)
      return [
        {
          text: `its schema is not distributed, so it stays on the Citus coordinator: run SELECT citus_schema_distribute('${this.#schema}')`,
        },
      ];
    const worker = parseSetup(await queryCitusWorker(this.#reads, this.#schema, SETUP.text));
    const warnings = standbyWarnings('Citus worker', worker);
    if (recoveryMs <= 0 || recoveryMs > RECOVERY_MS_MAX)
      warnings.push({
        text: 'its writes can stay blocked after a crash of a Citus worker: set citus.recover_2pc_interval to 1s',
      });
    if (worker.fsync === 'off' || worker.synchronousCommit === 'off')
      warnings.push({
        text: 'a crash of its Citus worker can lose acknowledged writes: turn on fsync and synchronous_commit there',
      });
    return warnings;
  }
}

function parseSetup(json: unknown): ServerSetup {
  return JSON.parse(String(json)) as ServerSetup;
}

function pauseAfterFailure({ cause }: Error): number {
  return cause instanceof PostgresFailure && cause.kind === 'refused' ? AFTER_REJECTION_MS : CHECK_INTERVAL_MS;
}

function standbyWarnings(server: string, setup: ServerSetup): DatabaseWarning[] {
  const { hasStandbys, synchronousStandbys, synchronousCommit } = setup;
  if (!hasStandbys || (synchronousStandbys !== '' && synchronousCommit !== 'local')) return [];
  const remedy =
    synchronousStandbys === ''
      ? "set synchronous_standby_names, or Patroni's synchronous_mode"
      : 'change synchronous_commit from local to on';
  const text = `its ${server} has only asynchronous standbys, so a failover can break strong consistency: ${remedy}`;
  return [{ text, isForStrongOnly: true }];
}
