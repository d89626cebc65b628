import type { Edit } from './source-edits.ts';

/** A bug in the product. The simulator must find it: this proves that its checks can fail. */
export interface Mutation {
  /** The rule that the code breaks with these edits. */
  readonly rule: string;
  readonly edits: readonly Edit[];
  readonly foundBy: Seeds | Scenario;
}

interface Seeds {
  readonly kind: string;
  readonly seedsMax: number;
}

interface Scenario {
  /** From the root of the repository. */
  readonly module: string;
  readonly scenario: string;
}

/** One of the first seeds of this kind must fail. Choose the workloads and faults so that most seeds do. */
export function seeds(kind: string, seedsMax = 40): Seeds {
  return { kind, seedsMax };
}

/** An assertion must fail in this function of `test/simulation/scenarios`. It is for bugs that few seeds show. */
export function scenario(file: string, name: string): Scenario {
  return { module: `test/simulation/scenarios/${file}.ts`, scenario: name };
}
