// @module-tag release/containers

// Runs the unchanged `compose.yaml` with the commands of the README and the manual. It kills and disconnects containers during writes,
// looks for every acknowledged key, and restores them all into new databases.
//
// The container tests use Debian's Docker and conda-forge's Compose. They need root, Debian 12, cgroups v1 and micromamba, and are listed
// as not run elsewhere. The base images are stand-ins, so a change in an official image goes unnoticed. Making the stand-ins adds about
// five minutes to the first run.

import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { Section } from '../support/manual.ts';
import { BUILDKIT, CLASSIC_BUILDER, Engine } from './engine.ts';
import { NODES, Writers } from './writers.ts';

const engine = new Engine();
const blocksOf = (page: string, heading: string) => new Section(page, heading).blocks('sh');
const compose = (words: string) => engine.run(`docker compose ${words}`);
const healthy = async () => (await engine.run('docker ps --quiet --filter health=healthy')).split('\n').length === 12;

beforeAll(() => engine.start('node', 'postgres', 'redis'));
afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') console.error(await compose('logs --tail 15'));
  await compose('down --volumes --timeout 0');
});
afterAll(() => engine.remove());

it('does what the README says, with the classic builder', async () => {
  const [up = '', ...requests] = blocksOf('../README.md', 'Or start it with Docker');
  const terminal = engine.begin(up, CLASSIC_BUILDER);
  await eventually(async () => terminal.hasEnded || healthy(), { what: 'healthy containers', withinMs: 540_000 });
  expect(terminal.hasEnded, terminal.stdout + terminal.stderr).toBe(false);
  expect(terminal.stdout).toContain('Successfully tagged meridian');
  expect(await engine.run(requests.join(''))).toContain('"value":"world"');

  // Compose can take one Ctrl-C for two, and then kills the containers.
  await compose('stop');
  await terminal.interrupt();
  expect(await compose('ps --all --format "{{.State}} {{.ExitCode}}" | sort -u')).toBe('exited 0');
});

it('does what the page on Docker says, with BuildKit', async () => {
  const [start = '', request = '', failures = ''] = blocksOf(
    'operations/containers.md',
    'Three regions on one machine',
  );
  expect(await engine.run(start, BUILDKIT)).toContain('{"items":1}');
  expect(await engine.run('docker history meridian')).toContain('buildkit');
  expect(await engine.run(request)).toContain('"value":{"items":1}');
  expect(await engine.run('curl -s http://127.0.0.1:8001/kv/cart')).toContain('UNAUTHENTICATED');
  expect(await engine.run(blocksOf('operations/containers.md', 'Restoring').join(''))).toContain(
    'The backup restores: 1 key',
  );
  await engine.run(failures);
  expect(await compose('ps --all --quiet')).toBe('');
});

it('loses no acknowledged write when containers are killed or cut off, and restores all after losing its databases', async () => {
  await compose('up --wait');
  const writers = new Writers(engine, await compose('exec -T us-1 cat /run/secrets/admin-token'));
  onTestFinished(() => writers.stop());
  const expectAllWrites = async () => {
    for (const node of ['us-1', 'eu-2', 'ap-1'] as const)
      await expect.poll(() => writers.missingAt(node), { interval: 2_000 }).toEqual([]);
  };
  await writers.progressAt(...NODES);

  await compose('kill us-1 eu-database eu-cache');
  await writers.progressAt('us-2', 'eu-1', 'ap-2');
  await compose('start us-1 eu-database eu-cache');
  await writers.progressAt(...NODES);

  // Lookups of the names of dead containers get no response. That must not keep a node that starts from finding the others.
  await compose('kill ap-1 ap-2 us-2');
  await compose('start us-2');
  await writers.progressAt('us-2', 'eu-2');
  await compose('start ap-1 ap-2');
  await writers.progressAt(...NODES);

  const inEurope = (command: string) => engine.run(`for node in eu-1 eu-2; do docker network ${command}; done`);
  await inEurope('disconnect meridian_between-regions meridian-$node-1');
  await writers.progressAt('eu-1', 'us-2', 'ap-2');
  await inEurope('connect --alias $node meridian_between-regions meridian-$node-1');
  await writers.progressAt(...NODES);

  await compose('kill');
  await writers.stop();
  await compose('up --wait');
  await expectAllWrites();

  await compose('exec us-1 meridian backup create main');
  await compose('down --timeout 0');
  await engine.run('docker volume rm meridian_{us,eu,ap}-database');
  await compose('up --wait');
  expect(await writers.missingAt('us-1')).not.toEqual([]);
  await compose('exec us-1 meridian backup restore main --all --yes');
  await expectAllWrites();
});
