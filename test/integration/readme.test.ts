// @module-tag ci

import { execFile } from 'node:child_process';
import { copyFile, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, assert, beforeAll, expect, it } from 'vitest';
import { type Demo, startDemo } from '../support/demo.ts';
import { patternOf, withPortsOf } from '../support/page-examples.ts';

const ROOT = resolve(import.meta.dirname, '../..');
const ENV = { PATH: `${dirname(process.execPath)}:${ROOT}/node_modules/.bin:${process.env.PATH}` };

let demo: Demo;
let readme: string;
/** Resolves imports as the root of a clone does. */
let clone: string;

beforeAll(async () => {
  clone = await mkdtemp(join(tmpdir(), 'meridian-readme-'));
  await copyFile(join(ROOT, 'package.json'), join(clone, 'package.json'));
  await symlink(join(ROOT, 'packages'), join(clone, 'packages'));
  demo = await startDemo({ wan: 'measured' });
  readme = withPortsOf(demo, await readFile(join(ROOT, 'README.md'), 'utf8'));
});
afterAll(async () => {
  await rm(clone, { recursive: true, force: true });
  await demo.remove();
});

const sectionOf = (heading: string): string => readme.split(/^## /m).find((text) => text.startsWith(heading)) ?? '';
const blocksIn = (section: string): string[] =>
  Array.from(section.matchAll(/^```\w+\n(.*?)\n```$/gms), ([, block = '']) => block);

async function shell(command: string): Promise<string> {
  const { stdout } = await promisify(execFile)('sh', ['-ec', command], { cwd: clone, env: ENV });
  return stdout.trimEnd();
}

it("the README's curl commands print what it shows", async () => {
  const [start, write, read, shown, ...untested] = blocksIn(sectionOf('Start three regions'));
  assert(write && read && shown, 'The section must have a write, a read and its output.');
  expect([start, untested]).toEqual(['make run', []]);
  await shell(write);
  await expect.poll(() => shell(read)).toMatch(patternOf(shown));
});

it("the README's TypeScript compiles, and prints what it shows when run as it says", async () => {
  const section = sectionOf('Use it from TypeScript');
  const [, file, command] = /as `(\S+)`, and run `(.+?)`/.exec(section) ?? [];
  const [program, shown] = blocksIn(section);
  assert(file && command && program, 'The section must have a program, and say how to run it.');
  await writeFile(join(clone, file), program);
  expect(await shell(`tsc --noEmit --strict --skipLibCheck --module nodenext ${file} || echo failed`)).toBe('');
  await demo.waitUntilConnected();
  expect(await shell(command)).toBe(shown);
});
