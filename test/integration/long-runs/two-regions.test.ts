// @module-tag release/operations

// The shape that docs/operations/sizing.md recommends for two regions. `recovery-layout.test.ts` plays the loss of one.

import { expect, it, onTestFinished } from 'vitest';
import { newCluster, type Shape } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { Section } from '../../support/manual.ts';
import { runMeridian } from '../../support/meridian-process.ts';

const COMMANDS = new Section('operations/sizing.md', 'Two regions').commands();

async function started(shape: Shape) {
  const cluster = await newCluster(shape);
  onTestFinished(() => cluster.remove());
  await cluster.startAll();
  const meridian = async (line: string, node = 'eu-1') => {
    const env = { MERIDIAN_ENDPOINT: cluster.url(node) };
    const { code, stdout, stderr } = await runMeridian(line.split(' '), { folder: cluster.directory, env });
    return { code, text: [...stdout, ...stderr].join('\n') };
  };
  const until = (line: string, node?: string) =>
    eventually(
      async () => {
        const { code, text } = await meridian(line, node);
        expect(code, text).toBe(0);
        return text;
      },
      { what: line, withinMs: 90_000 },
    );
  return { cluster, meridian, until };
}

it('with a small node at a third site, everything works while a region is away', async () => {
  const { cluster, meridian, until } = await started({ us: ['us-1'], eu: ['eu-1'], third: ['third-1'] });
  const said: string[] = [];
  for (const command of COMMANDS) said.push(await until(command.replace(/^meridian /, '')));
  expect(said.at(-1)).toContain('orders: it survives the loss of any one store, zone or region');
  await until('put order 1 --namespace orders');
  const hasMoved = async () => (await cluster.client('eu-1').layoutChange()).phase === 'stable';
  await eventually(hasMoved, { what: 'the end of the move', withinMs: 90_000 });
  await cluster.process('us-1').kill();
  await until('put order 2 --namespace orders');
  expect((await meridian('put cart tea')).code).toBe(0);
  expect(await until('status --ring cart')).not.toMatch(/third-1/);
});
