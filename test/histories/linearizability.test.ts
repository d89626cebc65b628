import { describe, expect, it } from 'vitest';
import { explain } from './explain.ts';
import { checkLinearizable } from './linearizability.ts';
import { registerModel } from './model.ts';
import type { Operation } from './operation.ts';
import { operationsIn, steadyRecorder } from './testing.ts';

describe('the linearizability checker on responses with versions', () => {
  /** Writes that wait behind each other. The first two are carried out while the second one is read twice. */
  function queued(firstTwo: readonly [number, number]): readonly Operation[] {
    const recorder = steadyRecorder();
    const versions = [...firstTwo, ...Array.from({ length: 12 }, (_none, at) => at + 3)];
    const [first, ...others] = versions.map((version, process) => {
      const complete = recorder.invoke(process, { f: 'write', key: 'k', value: process });
      return () => complete({ type: 'ok', tag: `v${version}.1` });
    });
    const read = () => recorder.invoke(versions.length, { f: 'read', key: 'k' });
    const readAgain = read();
    first?.();
    readAgain({ type: 'ok', value: 1, tag: `v${firstTwo[1]}.1` });
    read()({ type: 'ok', value: 1, tag: `v${firstTwo[1]}.1` });
    for (const response of others) response();
    return operationsIn(recorder);
  }

  it('needs few steps where many writes overlap', () => {
    expect(checkLinearizable(queued([1, 2]), registerModel, { stepsMax: 1_000 }).verdict).toBe('linearizable');
  });

  it('rejects an order of versions that the reads contradict', () => {
    expect(checkLinearizable(queued([2, 1]), registerModel).verdict).toBe('violated');
  });
});

describe('the explanation of a violation', () => {
  it('shows how the order ends, what cannot follow, and the open operations', () => {
    const recorder = steadyRecorder();
    const done = (process: number, f: string, value: unknown, output: unknown) =>
      recorder.invoke(process, { f, key: 'k', value, at: 'us-east' })({ type: 'ok', value: output });
    done(0, 'write', 'a', null);
    recorder.invoke(1, { f: 'write', key: 'k', value: 'lost' })({ type: 'info', error: 'NO_ANSWER' });
    done(0, 'write', 'b', null);
    done(2, 'read', null, 'b');
    done(3, 'read', null, 'a');
    const verdict = checkLinearizable(operationsIn(recorder), registerModel);
    if (verdict.verdict !== 'violated') throw new Error(verdict.verdict);
    expect(explain('k', verdict)).toEqual([
      'k: not linearizable',
      '  3 operations fit in an order that ends with',
      '    write "a" -> ok   (process 0 at us-east, 0..1 ms)',
      '    write "b" -> ok   (process 0 at us-east, 4..5 ms)',
      '    read -> "b"   (process 2 at us-east, 6..7 ms)',
      '  and leaves the key with "b". None of these can come next:',
      '    read -> "a"   (process 3 at us-east, 8..9 ms)',
      '  Operations without an answer, which may have taken effect or not, do not help:',
      '    write "lost" -> unknown (NO_ANSWER)   (process 1, 2.. ms)',
    ]);
  });

  it('rejects operations that the model does not support', () => {
    const recorder = steadyRecorder();
    recorder.invoke(0, { f: 'cas', key: 'k', value: [1, 2] })({ type: 'ok' });
    expect(() => checkLinearizable(operationsIn(recorder), registerModel)).toThrow('A register does not support cas.');
  });
});
