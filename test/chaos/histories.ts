import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ERRORS, isErrorCode } from '@meridian/core/base/errors';
import { checkAllLinearizable } from '../histories/check.ts';
import { checkCounters } from '../histories/counters.ts';
import type { Finding } from '../histories/finding.ts';
import { historyText } from '../histories/history.ts';
import { checkMerged } from '../histories/merged.ts';
import { casRegisterModel, registerModel } from '../histories/model.ts';
import { type Operation, operationsOf } from '../histories/operation.ts';
import { Recorder } from '../histories/recorder.ts';
import { checkConverged, checkSessions } from '../histories/sessions.ts';
import { checkSets } from '../histories/sets.ts';
import { checkTags } from '../histories/tags.ts';

/**
 * At level `session`, an acknowledged write is on the region's own disk, and is sent to the others. If the disk is lost
 * within this time, the write may not have been sent.
 */
const UNSENT_MS = 250;

/** Error codes that no client should ever get. */
const UNEXPECTED_ERRORS: ReadonlySet<string> = new Set(['INTERNAL', '500']);

/** An orderly end of a node and its new start. */
interface Restart {
  readonly node: string;
  readonly fromMs: number;
  toMs: number;
}

/** From when on a node runs the previous release, or the program of this checkout. */
interface Program {
  readonly node: string;
  readonly fromMs: number;
  readonly isRelease: boolean;
}

/** The request was wrong, as some clients mean it to be, or many clients changed the same key at once. */
function isOwnFault(error = ''): boolean {
  return error === 'RATE_LIMITED' || (isErrorCode(error) && ERRORS[error].retry === 'fix');
}

interface DiskLost {
  readonly node: string;
  readonly atMs: number;
}

/** The histories of one mix, one for each kind of client. */
export class Histories {
  readonly registers: Recorder;
  readonly plainRegisters: Recorder;
  readonly counters: Recorder;
  readonly sets: Recorder;
  readonly sessions: Recorder;
  /** The final reads in every region, after all activity has ended. */
  readonly quiet: Recorder;
  /** Changes of carts, hashes, sets and rate limiters, and the final reads of these. */
  readonly merges: Recorder;
  readonly merged: Recorder;
  /** Transfers and snapshots. */
  readonly bank: Recorder;

  readonly #disksLost: DiskLost[] = [];
  readonly #restarts: Restart[] = [];
  readonly #programs: Program[] = [];

  constructor(nowMs: () => number) {
    this.registers = new Recorder(nowMs);
    this.plainRegisters = new Recorder(nowMs);
    this.counters = new Recorder(nowMs);
    this.sets = new Recorder(nowMs);
    this.sessions = new Recorder(nowMs);
    this.quiet = new Recorder(nowMs);
    this.merges = new Recorder(nowMs);
    this.merged = new Recorder(nowMs);
    this.bank = new Recorder(nowMs);
  }

  diskLost(node: string, atMs: number): void {
    this.#disksLost.push({ node, atMs });
  }

  restarted(node: string, isReady: boolean, atMs: number): void {
    if (!isReady) this.#restarts.push({ node, fromMs: atMs, toMs: Number.POSITIVE_INFINITY });
    else for (const restart of this.#restarts) if (restart.node === node) restart.toMs = Math.min(restart.toMs, atMs);
  }

  started(node: string, isRelease: boolean, atMs: number): void {
    this.#programs.push({ node, fromMs: atMs, isRelease });
  }

  #programOf(at: string | undefined, atMs: number): Program | undefined {
    return this.#programs.findLast(({ node, fromMs }) => node === at && fromMs <= atMs);
  }

  /** Requests that failed although their node was not restarting. For runs without any other fault. */
  failuresElsewhere(): readonly Finding[] {
    const failed = [this.registers, this.plainRegisters, this.sessions].flatMap(({ events }) =>
      operationsOf(events).filter(
        ({ outcome, error }) => (outcome === 'failed' || outcome === 'open') && !isOwnFault(error),
      ),
    );
    const isAtRestart = ({ at, calledMs, returnedMs }: Operation) =>
      this.#restarts.some(({ node, fromMs, toMs }) => at === node && calledMs <= toMs && returnedMs >= fromMs);
    return failed
      .filter((one) => !isAtRestart(one))
      .map(({ key, f, at, error, calledMs }) => ({
        check: 'failures elsewhere',
        key,
        text: `${f} at ${at}${this.#programOf(at, calledMs)?.isRelease ? ' (the release)' : ''}, sent after ${Math.round(calledMs)} ms, failed: ${error}`,
      }));
  }

  /** Finds responses without a specific error code. Nodes must always say what is wrong. */
  #unexpectedErrors(): readonly Finding[] {
    const failed = this.all.flatMap(([, { events }]) =>
      events.filter(({ error }) => error && UNEXPECTED_ERRORS.has(error)),
    );
    return failed.map(({ key, f, error, time }) => ({
      check: 'answers',
      key,
      text: `${f} was answered ${error} after ${Math.round(time)} ms`,
    }));
  }

  /** The operations of the session clients. Writes that may have been lost with a disk count as open. */
  get sessionOperations(): readonly Operation[] {
    return operationsOf(this.sessions.events).map((one) => (this.#mayBeLost(one) ? { ...one, outcome: 'open' } : one));
  }

  #mayBeLost({ f, at, outcome, returnedMs }: Operation): boolean {
    if (f !== 'write' || outcome !== 'ok') return false;
    return this.#disksLost.some(
      ({ node, atMs }) => node === at && returnedMs >= atMs - UNSENT_MS && returnedMs <= atMs + UNSENT_MS,
    );
  }

  get all(): readonly (readonly [string, Recorder])[] {
    return [
      ['registers', this.registers],
      ['plain-registers', this.plainRegisters],
      ['counters', this.counters],
      ['sets', this.sets],
      ['sessions', this.sessions],
      ['quiet', this.quiet],
      ['merges', this.merges],
      ['merged', this.merged],
      ['bank', this.bank],
    ];
  }

  /**
   * Counts operations by their outcome. Leaves out counters and sets, whose requests are in the history of registers.
   */
  counts(): { readonly ok: number; readonly fail: number; readonly info: number } {
    const events = [this.registers, this.plainRegisters, this.sessions, this.merges, this.bank].flatMap(
      (recorder) => recorder.events,
    );
    const count = (type: string) => events.filter((event) => event.type === type).length;
    return { ok: count('ok'), fail: count('fail'), info: count('info') };
  }

  async write(directory: string, comments: readonly string[]): Promise<void> {
    await mkdir(directory, { recursive: true });
    for (const [name, { events }] of this.all)
      await writeFile(
        join(directory, `${name}.ndjson`),
        historyText({ comments: [`${name}: ${comments[0]}`, ...comments.slice(1)], events }),
      );
  }

  /** Also fails if no change of some kind was acknowledged, because the check would then hold without a reason. */
  checkMerges(reads = this.merged): readonly Finding[] {
    const changes = operationsOf(this.merges.events);
    const kindOf = ({ f, key }: Operation) => `${f} in a ${key.split('-')[0]}`;
    const untried = [...Map.groupBy(changes, kindOf)]
      .filter(([, ofKind]) => ofKind.every(({ outcome }) => outcome !== 'ok'))
      .map(([key, [first]]) => ({ check: 'merging', key, text: `was never acknowledged: ${first?.error}` }));
    return [...untried, ...checkMerged(changes, operationsOf(reads.events))];
  }

  /** Runs all checks. Returns their names and findings. */
  check(): readonly (readonly [string, readonly Finding[]])[] {
    const of = (recorder: Recorder): readonly Operation[] => operationsOf(recorder.events);
    const registers = of(this.registers);
    const sessions = this.sessionOperations;
    return [
      ['linearizable', checkAllLinearizable(registers, casRegisterModel)],
      ['tags', checkTags(registers)],
      ['linearizable at level strong', checkAllLinearizable(of(this.plainRegisters), registerModel)],
      ['counter', checkCounters(of(this.counters))],
      ['set', checkSets(of(this.sets))],
      ['sessions', checkSessions(sessions)],
      ['convergence', checkConverged(sessions, of(this.quiet))],
      ['answers', this.#unexpectedErrors()],
    ];
  }
}
