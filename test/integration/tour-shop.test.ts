// @module-tag ci

import { mkdir, mkdtemp, readFile, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { assert, it, onTestFinished } from 'vitest';
import { startDemo } from '../support/demo.ts';
import { eventually } from '../support/eventually.ts';
import { withPortsOf } from '../support/page-examples.ts';
import { expectHealthy, expectOutput, stepsOf } from '../support/page-steps.ts';

const ROOT = resolve(import.meta.dirname, '../..');

/** The page tells its reader to repeat a read that comes too early. Writes and reads of `shop` get one attempt. */
const READ_THAT_MAY_LAG = /^\w+ (get|inspect) \S+( --consistency quorum)?\n$/;

/** From here on, the tour needs other programs, ports and demos. `tour.test.ts` runs all of it before a release. */
const END_OF_SHOP = '\n## Compression\n';

it('the commands of the shop in docs/tour.md print what the page shows, and leave the demo healthy', async () => {
  const [shop = '', rest] = (await readFile(join(ROOT, 'docs/tour.md'), 'utf8')).split(END_OF_SHOP);
  assert(rest, 'The page must have the heading at which this test stops.');
  const [start, definitions, ...steps] = stepsOf(shop);
  const dataDir = /^make run FLAGS="--data-dir (\S+)"\n$/.exec(start?.commands ?? '')?.[1];
  assert(dataDir && definitions && steps.length > 0, 'The page must start the demo, and then prepare a shell.');

  const directory = await mkdtemp(join(tmpdir(), 'meridian-tour-shop-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  await symlink(join(ROOT, 'bin'), join(directory, 'bin'));
  await mkdir(join(directory, dataDir), { recursive: true });
  const demo = await startDemo({ wan: 'measured', dataDir: join(directory, dataDir) });
  onTestFinished(() => demo.remove());

  let isSplit = false;
  for (const { commands, shown } of steps) {
    // On a busy machine, nodes can take each other for unreachable for a moment.
    if (!isSplit) await demo.waitUntilConnected();
    const run = () => expectOutput(withPortsOf(demo, definitions.commands + commands), shown, directory);
    if (READ_THAT_MAY_LAG.test(commands)) await eventually(() => run().then(() => true), { what: commands });
    else await run();
    if (commands.includes(' wan ')) isSplit = !commands.includes(' wan heal');
    const isRead = READ_THAT_MAY_LAG.test(commands);
    if (!isSplit && !isRead) await expectHealthy(withPortsOf(demo, definitions.commands), directory);
  }
});
