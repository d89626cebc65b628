import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type RecordKey, recordKey } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { coveringVector } from '@meridian/core/record/causality/context';
import type { Dot } from '@meridian/core/record/causality/dot';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import { deriveKey } from '@meridian/server/adapters/system/derive-key';
import { createKeyedSeal } from '@meridian/server/adapters/system/keyed-seal';
import { readSecret } from '@meridian/server/config/secret-file';
import { Tokens } from '@meridian/server/node/kv/tokens';
import { type Demo, REGIONS, type Region } from './demo.ts';
import { ask, type HttpResponse, wasRejected } from './http.ts';

export type Outcome = 'acknowledged' | 'refused' | 'unknown';

/** An attempted write, and what is known about it. */
export interface AttemptedWrite {
  readonly key: string;
  readonly region: Region;
  readonly level: string;
  /** Unique among all writes. `null` for a delete. */
  readonly value: string | null;
  outcome: Outcome;
  code?: string;
  /** The id of the write. Only for acknowledged writes that changed something. */
  dot?: Dot;
  /** The writes that it had seen, and therefore replaces. Unknown for a write without a context that got no response. */
  past?: VersionVector;
}

/** Error codes which promise that nothing was written. */
const NOTHING_WRITTEN = new Set([
  'QUORUM_UNAVAILABLE',
  'REPLICA_UNAVAILABLE',
  'SESSION_NOT_COVERED',
  'KEY_NOT_FOUND',
  'SHUTTING_DOWN',
  'STORE_UNAVAILABLE',
  'KEY_EXISTS',
  'CONDITION_FAILED',
]);
const LEVELS = ['eventual', 'eventual', 'session', 'quorum'];
const CONTENDED_KEYS = 12;
const PAUSE_MS = 60;

/**
 * Runs writers in every region, at all consistency levels. They write unique keys and contended keys, with and without
 * contexts, and delete.
 */
export class Load {
  readonly attempts: AttemptedWrite[] = [];
  readonly #demo: Demo;
  readonly #tokens: Tokens;
  readonly #writers: Promise<void>[] = [];
  #isOver = false;
  #count = 0;

  constructor(demo: Demo) {
    this.#demo = demo;
    this.#tokens = new Tokens(
      createKeyedSeal(deriveKey(readSecret(join(demo.dataDir, 'cluster.secret')).bytes, 'tokens')),
    );
  }

  start(writersPerRegion: number): void {
    for (const region of REGIONS) {
      for (let writer = 0; writer < writersPerRegion; writer++) this.#writers.push(this.#run(region));
    }
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#writers);
  }

  async #run(region: Region): Promise<void> {
    while (!this.#isOver) {
      await this.#step(region);
      await sleep(PAUSE_MS);
    }
  }

  async #step(region: Region): Promise<void> {
    const turn = this.#count++;
    const level = LEVELS[turn % LEVELS.length] as string;
    const contended = `contended:${turn % CONTENDED_KEYS}`;
    const value = `${region}-${turn}`;
    const kind = (turn >> 2) % 5;
    if (kind === 0) await this.put(region, `unique:${value}`, value, { level });
    else if (kind === 1) await this.put(region, `blind:${turn % CONTENDED_KEYS}`, value, { level });
    else if (kind === 2) {
      const key = `deleted:${value}`;
      const written = await this.put(region, key, value, { level });
      await this.put(region, key, null, { level, context: written.context });
    } else {
      const isDelete = kind === 4 && turn % 3 === 0;
      const seen = await this.#contextAt(region, contended);
      if (seen !== undefined) await this.put(region, contended, isDelete ? null : value, { level, context: seen });
    }
  }

  async #contextAt(region: Region, key: string): Promise<string | undefined> {
    const response = await ask(this.#url(region, key, 'eventual')).catch(() => undefined);
    return response?.headers.get('meridian-context') ?? undefined;
  }

  #url(region: Region, key: string, level: string): string {
    return `${this.#demo.urls[region]}/kv/${encodeURIComponent(key)}?consistency=${level}`;
  }

  /** Sends one write, and records it. It sends no session, so the token of the response covers only this write. */
  async put(
    region: Region,
    key: string,
    value: string | null,
    { level, context }: { level: string; context?: string | undefined },
  ): Promise<{ attempt: AttemptedWrite; context?: string; response?: HttpResponse }> {
    const past = context === undefined ? undefined : this.#tokens.decodeContext(keyOf(key), context);
    const attempt: AttemptedWrite = {
      key,
      region,
      level,
      value,
      outcome: 'unknown',
      ...(past ? { past: coveringVector(past) } : {}),
    };
    this.attempts.push(attempt);
    try {
      const response = await ask(this.#url(region, key, level), {
        method: value === null ? 'DELETE' : 'PUT',
        // These writers race for a few keys on purpose.
        headers: { 'meridian-context': context, 'meridian-overlap': 'keep', 'meridian-receipt': '1' },
        ...(value === null ? {} : { body: { value } }),
      });
      this.#recordOutcome(attempt, response);
      const after = response.headers.get('meridian-context');
      return { attempt, response, ...(after === null ? {} : { context: after }) };
    } catch (error) {
      if (wasRejected(error)) attempt.outcome = 'refused';
      return { attempt };
    }
  }

  #recordOutcome(attempt: AttemptedWrite, { status, headers, body }: HttpResponse): void {
    if (status >= 400) {
      attempt.code = String(body?.code);
      if (NOTHING_WRITTEN.has(attempt.code)) attempt.outcome = 'refused';
      return;
    }
    attempt.outcome = 'acknowledged';
    const [dot, ...more] = this.#tokens.decodeSession(headers.get('meridian-session') ?? undefined);
    if (!dot || more.length > 0)
      throw new Error(`The session token of one write covers ${more.length + (dot ? 1 : 0)} writes.`);
    attempt.dot = { store: dot[0], sequence: dot[1] };
    if (attempt.past) return;
    // A write without a context has seen everything that its replica had: the record without the write itself.
    const context = this.#tokens.decodeContext(keyOf(attempt.key), headers.get('meridian-context') ?? undefined);
    const after = new Map(context?.vector);
    after.set(dot[0], (dot[1] - 1) as (typeof dot)[1]);
    attempt.past = after;
  }
}

const DEFAULT_ID = namespaceIdFor('default', 1);

function keyOf(key: string): RecordKey {
  return recordKey(DEFAULT_ID, key);
}
