import { findMutation } from './find-mutation.ts';
import { importMutated } from './mutated-modules.ts';

/** A call of a function of this repository while a mutation is applied. */
export interface MutatedCall {
  readonly mutation: string;
  /** From the root of the repository. */
  readonly module: string;
  readonly name: string;
  readonly args: readonly unknown[];
}

/** The process that `MutatedProcess` starts. */
process.on('message', (asked: MutatedCall | string) => void respond(asked));

// The nodes of a run that has found its bug are abandoned, and may break further invariants while the next run begins.
process.on('uncaughtException', (error) => {
  if (error.name !== 'BrokenInvariant') throw error;
});

/** A name alone asks to find that mutation. */
async function respond(asked: MutatedCall | string): Promise<void> {
  process.send?.({ result: await (typeof asked === 'string' ? findMutation(asked) : carryOut(asked)) });
}

async function carryOut({ mutation, module, name, args }: MutatedCall): Promise<unknown> {
  const exports = await importMutated(module, mutation);
  const called = exports[name] as (...args: readonly unknown[]) => unknown;
  return called(...args);
}
