import { describe, expect, it } from 'vitest';
import { runCommand } from './command-line.testing.ts';

/** The commands or flags under each heading of a command's help, in the printed order. */
async function sectionsOf(...command: string[]): Promise<Record<string, string[]>> {
  const { out } = await runCommand([...command, '--help']);
  const sections = Array.from(out.matchAll(/^(\w.*):\n((?: {2}.*\n)+)/gm), ([, heading = '', body = '']) => ({
    heading,
    names: Array.from(body.matchAll(/^ {2}(?:-\w, )?([a-z-]+)/gm), ([, name = '']) => name),
  }));
  return Object.fromEntries(sections.filter(({ names }) => names.length > 0).map((one) => [one.heading, one.names]));
}

describe('--help', () => {
  it('groups every command by task', async () => {
    const sections = await sectionsOf();
    expect(Object.entries(sections).map(([heading, [first]]) => `${heading}: ${first}`)).toEqual([
      'Options: --version',
      'Get started: demo',
      'Read and write keys: get',
      'Manage data: namespace',
      'Set up a cluster: init',
      'Operate a cluster: status',
      'Control access: token',
    ]);
  });

  it('fits each command on one line of 80 columns', async () => {
    expect((await runCommand(['--help'])).out).not.toMatch(/^ {3}|^.{81}/m);
  });

  it('lists the subcommands of a command under one heading', async () => {
    expect(Object.keys(await sectionsOf('upgrade'))).toEqual(['Options', 'Commands']);
  });

  it("lists put's own options first", async () => {
    const sections = await sectionsOf('put');
    expect(Object.keys(sections)).toEqual(['Options', 'Request options', 'Connection options']);
    expect(sections.Options?.slice(0, 3)).toEqual(['--file', '--type', '--ttl']);
  });

  it('lists --json after the own options, and the connection last, for every client command', {
    tags: 'ci',
  }, async () => {
    const commands: string[][] = [[]];
    const checked: string[] = [];
    for (const command of commands) {
      const sections = await sectionsOf(...command);
      const names = Object.values(sections).flat();
      const below = command.length === 0 ? names : (sections.Commands ?? []);
      commands.push(...below.filter((name) => !/^-|^help$/.test(name)).map((name) => [...command, name]));
      if (!names.includes('--endpoint')) continue;
      const line = command.join(' ');
      checked.push(line);
      expect(Object.keys(sections)[0], line).toBe('Options');
      expect(names.filter((name) => name.startsWith('--')).slice(-7), line).toEqual(sections['Connection options']);
      if (names.includes('--json')) expect(sections.Options?.slice(-2), line).toEqual(['--json', '--help']);
    }
    expect(checked).toEqual(expect.arrayContaining(['get', 'status', 'namespace create', 'backup restore']));
  });
});
