import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { hostScripts, installCommands, removeOutdatedScripts } from './host-script.ts';

const NODES = [
  { name: 'us-1', host: 'us' },
  { name: 'us-2', host: 'us' },
  { name: 'eu-1', host: 'eu' },
];

it('removes only the generated scripts of machines that no longer need one', () => {
  const directory = mkdtempSync(join(tmpdir(), 'meridian-scripts-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const nodes = join(directory, 'nodes');
  mkdirSync(join(nodes, 'install-directory.sh'), { recursive: true });
  for (const name of ['install-us.sh', 'install-moved.sh', 'copy.sh'])
    writeFileSync(join(nodes, name), hostScripts(NODES)[0]!.text);
  writeFileSync(join(nodes, 'install-own.sh'), '#!/bin/sh\n');
  expect(removeOutdatedScripts(directory, NODES)).toEqual(['nodes/install-moved.sh']);
  expect(readdirSync(nodes).sort()).toEqual(['copy.sh', 'install-directory.sh', 'install-own.sh', 'install-us.sh']);
});

it.each([
  ['all nodes of a machine', NODES.slice(0, 2), './install-us.sh'],
  ['one of its nodes', NODES.slice(1, 2), './install-us.sh us-2'],
  ['a node that is alone on its machine', NODES.slice(2), 'eu-1/install.sh'],
])('prints one command for %s', (_name, wanted, command) => {
  expect(installCommands(wanted, NODES, 'shop')).toEqual([expect.stringContaining(`'sudo ${command} && `)]);
});
