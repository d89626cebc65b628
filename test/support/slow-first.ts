import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** The slowest files of each project. They start first, so that none runs alone at the end while a processor is idle. */
const SLOW = [
  ...['upgrade', 'lifecycle', 'shared-store-faults', 'postgres-faults', 'redis-applications'].map(
    (name) => `test/integration/long-runs/${name}.test.ts`,
  ),
  'packages/server/src/cli/demo/demo.long.test.ts',
  'test/integration/long-runs/package.test.ts',
  ...['seeds', 'more-seeds', 'mutations', 'more-mutations'].map((name) => `test/simulation/long-runs/${name}.test.ts`),
  'test/simulation/simulation.test.ts',
  'packages/core/src/consensus/paxos/register-model.long.test.ts',
];

export class SlowFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const isSlow = ({ moduleId }: TestSpecification): boolean => SLOW.some((file) => moduleId.endsWith(file));
    return [...sorted.filter(isSlow), ...sorted.filter((file) => !isSlow(file))];
  }
}
