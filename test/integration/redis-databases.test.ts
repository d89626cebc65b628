// @module-tag ci

import { runCommand } from '@meridian/server/cli/command-line.testing';
import { expect, it, onTestFinished } from 'vitest';
import { releasedProgram } from '../released/program.ts';
import { playRedisSession } from '../released/redis-session.ts';
import { NEWEST } from '../released/releases.ts';
import { newCluster } from '../support/cluster.ts';

const NODE = 'us-1';

async function oneNode(executable?: string) {
  const cluster = await newCluster({ 'us-east': [NODE] });
  onTestFinished(() => cluster.remove());
  let port = 0;
  const start = async (program?: string): Promise<void> => {
    port = (await cluster.startAllWithRedis(() => (program ? { executable: program } : {}))).get(NODE) as number;
  };
  await start(executable);
  const run = (line: string) =>
    runCommand([...line.split(' '), '--endpoint', cluster.url(NODE)], { folder: cluster.directory });
  return {
    cluster,
    run,
    meridian: async (line: string): Promise<string> => {
      const { code, out, err } = await run(line);
      expect(code, err).toBe(0);
      return out;
    },
    restart: async (program?: string): Promise<void> => {
      await cluster.process(NODE).stop();
      await start(program);
    },
    redis: (...lines: readonly string[]) => playRedisSession(port, ['AUTH shop any => "+OK"', ...lines].join('\n')),
  };
}

const select = (number: number) => `SELECT ${number} => "+OK"`;

it(`the databases of ${NEWEST} are adopted in an upgrade, and their links survive a rollback`, async () => {
  const released = await releasedProgram(NEWEST);
  const { run, meridian, restart, redis } = await oneNode(released);
  for (const name of ['shop', 'shop-3']) await meridian(`namespace create ${name}`);
  await redis(select(1), 'SET k one => "+OK"', select(2), 'SET k two => "+OK"');

  await restart();
  await redis(select(1), 'GET k => "one"', 'FLUSHALL => "-NAMESPACE_CONFLICT"', 'GET k => "one"');
  const adoption = 'namespace create shop-1 --update --database-of shop';
  expect((await run('doctor')).out).toContain(`meridian ${adoption}`);
  await meridian(adoption);
  await meridian('namespace create shop-3 --update --no-database-of');

  await restart(released);
  await redis(select(1), 'GET k => "one"');
  for (const name of ['shop', 'shop-1', 'shop-3']) await meridian(`namespace create ${name} --update --quota 1GiB`);

  await restart();
  expect(await run('upgrade finish')).toMatchObject({ code: 4, err: expect.stringContaining('not adopted: shop-2.') });
  await meridian('upgrade finish --adopt-databases');
  await redis(select(1), 'GET k => "one"', select(2), 'GET k => "two"', 'SELECT 3 => "-NAMESPACE_CONFLICT"');
  expect((await run('doctor')).out).not.toContain('not adopted');
  expect(await meridian('namespace show shop-2')).toContain('database of shop');
  expect(await meridian('namespace drop shop --purge')).toContain('with its Redis databases shop-1, shop-2.');
});

it('a full restore links the databases of its backup, and a copy under another name links none', async () => {
  const former = await oneNode();
  for (const line of ['shop', 'shop-2', 'shop-3 --no-database-of']) await former.meridian(`namespace create ${line}`);
  await former.redis(select(1), 'SET k one => "+OK"');
  const backup = `${former.cluster.directory}/backup`;
  await former.meridian(`backup create ${backup}`);

  const { cluster, run, meridian, redis } = await oneNode();
  const { code, err } = await run(`backup restore ${backup} --all --yes`);
  expect([code, err.match(/\S+(?= --update --database-of shop)/g)], err).toEqual([0, ['shop-2']]);
  await meridian(`backup restore ${backup} --namespace shop --yes`);
  await meridian(`backup restore ${backup} --namespace shop-1 --as shop-4 --yes`);
  await meridian(`backup restore ${backup} --namespace shop --as copy --yes`);
  await meridian('namespace drop copy --purge');
  await redis(select(1), 'GET k => "one"');
  const namespaces = await cluster.client(NODE).namespaces();
  expect(Object.fromEntries(namespaces.map(({ name, databaseOf }) => [name, databaseOf]))).toStrictEqual({
    default: undefined,
    shop: undefined,
    'shop-1': 'shop',
    'shop-2': undefined,
    'shop-3': null,
    'shop-4': undefined,
  });
});
