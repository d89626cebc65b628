import { ByteReader } from '@meridian/core/base/bytes';
import { MeridianError } from '@meridian/core/base/errors';
import type { RecordKey } from '@meridian/core/base/ids';
import type { Context } from '@meridian/core/record/causality/context';
import { readContext } from '@meridian/server/node/kv/tokens';
import type { MeridianNode } from '@meridian/server/node/node';
import type { Level, RequestOptions, WriteConditions } from '@meridian/server/node/service/request';
import { isObservationCode } from '../workloads/key-values/strong-history.ts';
import { InvariantBroken } from './invariant-broken.ts';
import type { Member } from './member.ts';
import { SEAL, type SimulatedCluster } from './simulated-cluster.ts';
import type { Trace } from './trace.ts';

export const TIMEOUT_MS = 3_000;

/** What the context of a result says. */
export function contextIn(key: RecordKey, context: string): Context {
  const payload = SEAL.open(`context\0${key}`, context);
  if (!payload) throw new Error('a context that does not open');
  return readContext(new ByteReader(payload));
}

/** The outcome of a request. `unknown`: it may have taken effect, or may do so later. */
export type Outcome<Result> =
  | { readonly kind: 'answered'; readonly answer: Result }
  | { readonly kind: 'refused'; readonly code: string }
  | { readonly kind: 'unknown' };

/** Sends requests to simulated nodes, and waits for their outcome. */
export class Requests {
  readonly #cluster: SimulatedCluster;
  readonly #trace: Trace;
  readonly counts = { unknown: 0, refused: 0 };
  /** Whether the cluster is healthy, and no two requests compete. A request then fails only because of what its key holds. */
  mustSucceed = false;
  #count = 0;

  constructor(cluster: SimulatedCluster, trace: Trace) {
    this.#cluster = cluster;
    this.#trace = trace;
  }

  /** A unique number, for a value or a request. */
  next(): number {
    this.#count += 1;
    return this.#count;
  }

  options(level: Level, session?: string, conditions?: WriteConditions, timeoutMs = TIMEOUT_MS): RequestOptions {
    return { requestId: `r${this.next()}`, level, timeoutMs, session, conditions };
  }

  /** Sends a request. The outcome is `unknown` if the node crashes, or does not know it either. */
  async ask<Result>(member: Member, request: (node: MeridianNode) => Promise<Result>): Promise<Outcome<Result>> {
    const { process } = member;
    if (!process) return { kind: 'refused', code: 'DOWN' };
    const silence = this.#cluster.time.sleep(TIMEOUT_MS * 2).then(() => undefined);
    // A paused process takes the request when it resumes.
    const answered = new Promise<{ readonly answer: Result }>((resolve, reject) => {
      process.clock.whenAwake(() => {
        request(process.node).then((response) => resolve({ answer: response }), reject);
      });
    });
    try {
      const outcome = await Promise.race([answered, silence]);
      if (outcome) return { kind: 'answered', answer: outcome.answer };
      answered.catch(() => undefined);
      if (this.mustSucceed) throw new InvariantBroken(11, `${member.name} does not answer in a healthy cluster`);
      this.counts.unknown += 1;
      return { kind: 'unknown' };
    } catch (error) {
      return this.#outcome(member, error);
    }
  }

  #outcome(member: Member, error: unknown): Outcome<never> {
    if (!(error instanceof MeridianError)) throw error;
    const { code } = error;
    this.#trace.add(`${this.#cluster.time.nowMs} ${member.name} ${code}`);
    if (code === 'INTERNAL') throw new InvariantBroken(11, `an internal error at ${member.name}: ${error.message}`);
    if (this.mustSucceed && !isObservationCode(code))
      throw new InvariantBroken(11, `${member.name} answers ${code} in a healthy cluster: ${error.message}`);
    this.counts[code === 'OUTCOME_UNKNOWN' ? 'unknown' : 'refused'] += 1;
    return code === 'OUTCOME_UNKNOWN' ? { kind: 'unknown' } : { kind: 'refused', code };
  }
}
