import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** The slowest files. Each starts first in its project, so that none runs alone at the end while a CPU core is idle. */
const SLOW = [
  ...['package', 'crashes', 'lifecycle', 'shared-store-faults', 'postgres-faults', 'redis-applications'].map(
    (name) => `test/integration/long-runs/${name}.test.ts`,
  ),
  ...['load-balancer', 'tour'].map((name) => `test/integration/${name}.test.ts`),
  'packages/server/src/cli/demo/demo.long.test.ts',
  ...[
    'long-runs/mutations',
    'long-runs/more-mutations',
    'mutations/changed-files',
    'mutations/without-bugs',
    'scenarios/scenarios',
  ].map((name) => `test/simulation/${name}.test.ts`),
  'packages/core/src/consensus/paxos/register-model.long.test.ts',
];

/** Keeps the order of the projects in the configuration, because a process is used again only within its project. */
export class SlowFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const isSlow = ({ moduleId }: TestSpecification): boolean => SLOW.some((file) => moduleId.endsWith(file));
    const slowFirst = [...sorted.filter(isSlow), ...sorted.filter((file) => !isSlow(file))];
    return this.ctx.projects.flatMap((project) => slowFirst.filter((file) => file.project === project));
  }
}
