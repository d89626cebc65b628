import { beforeEach, describe, expect, it } from 'vitest';
import { type CommandOptions, runCommand } from '../command-line.testing.ts';
import { ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest();

const meridian = (args: readonly string[], options: CommandOptions = {}) =>
  runCommand(args, { ...options, env: { MERIDIAN_ENDPOINT: node.endpoint } });

describe('delete --prefix', () => {
  beforeEach(async () => {
    for (const key of ['cart:1', 'cart:2', 'user:1']) await meridian(['put', key, '1']);
  });

  it('shows how many keys there are, and asks', async () => {
    const asked = await meridian(['delete', '--prefix', 'cart:'], { stdin: 'n\n' });
    expect([asked.code, asked.err]).toEqual([
      1,
      expect.stringContaining('Delete 2 keys that begin with "cart:"? [y/N]'),
    ]);
    expect((await node.values()).size).toBe(3);
    const agreed = await meridian(['delete', '--prefix', 'cart:'], { stdin: 'y\n' });
    expect([agreed.code, agreed.out]).toEqual([0, 'deleted 2 keys\n']);
    expect([...(await node.values()).keys()]).toEqual(['user:1']);
  });

  it('works for scripts', async () => {
    const { code, out } = await meridian(['delete', '--prefix', 'cart:', '--yes', '--json']);
    expect([code, JSON.parse(out)]).toEqual([0, { prefix: 'cart:', deleted: 2 }]);
    expect((await meridian(['delete', '--prefix', 'cart:', '--yes'])).code).toBe(3);
  });

  it.each([[['delete']], [['delete', 'a', '--prefix', 'b']]])('rejects %j', async (command) => {
    expect((await meridian(command)).code).toBe(2);
    expect((await node.values()).size).toBe(3);
  });

  it('deletes nothing beside a condition, which it could not keep', async () => {
    expect((await node.run('delete --prefix cart: --yes --context AA')).code).toBe(2);
    expect((await node.values()).size).toBe(3);
  });
});
