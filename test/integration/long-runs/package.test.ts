// @module-tag ci

import { existsSync, globSync, readFileSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  copyOfRepository,
  installInto,
  packagesOf,
  pathOfMachine,
  ROOT,
  runProgram,
} from '../../support/installed-packages.ts';
import { examplesLinkedBy } from '../../support/linked-examples.ts';
import { demoFrom } from './installed-demo.testing.ts';

const PROGRAM = `
import { MeridianClient } from '@meridian/client';
import { MeridianClient as BySubpath } from '@meridian/client/client';
import { parseExact } from '@meridian/client/exact-json';

const endpoints = process.argv.slice(2);
await new MeridianClient({ endpoints: ['http://127.0.0.1:1', ...endpoints] }).put('cart:7', { items: 3 });
const entry = await new BySubpath({ endpoint: endpoints[1], parse: parseExact }).get('cart:7', { consistency: 'quorum' });
console.log(entry.value.items);
`;

/** Compiler flags of strict projects, with the types of a browser or of Node. */
const PROJECTS = [
  ['--module', 'nodenext', '--lib', 'es2022,dom'],
  ['--module', 'esnext', '--moduleResolution', 'bundler', '--lib', 'es2022,dom'],
  ['--module', 'nodenext', '--lib', 'es2022', '--types', 'node', '--typeRoots', join(ROOT, 'node_modules/@types')],
];

/** The guide's examples may use all that the required Node has. */
const EXAMPLES_PROJECT = ['--module', 'nodenext', '--lib', 'esnext,dom'];

let directory: string;
/** Projects in which the two tarballs are installed. */
let server: string;
let client: string;
beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'meridian-package-'));
  const repository = await copyOfRepository(join(directory, 'repository'));
  const made = await packagesOf(repository);
  [server, client] = [join(directory, 'server'), join(directory, 'client')];
  await Promise.all([installInto(server, made.server), installInto(client, made.client)]);
});
afterAll(() => rm(directory, { recursive: true, force: true, maxRetries: 5 }));

/** The client that comes with the server. */
const withServer = (source: string) => source.replaceAll(/@meridian\/client(\/client)?/g, 'meridian/client');
const STRICT = ['--strict', '--exactOptionalPropertyTypes', '--noUncheckedIndexedAccess', '--noImplicitOverride'];

async function compile(project: string, flags: readonly string[], ...files: readonly string[]): Promise<void> {
  await runProgram(project, 'tsc', [...STRICT, '--noEmit', '--target', 'es2022', ...flags, ...files]);
}

describe('the packages, installed outside of the checkout', () => {
  it('run the demo and programs, from tarballs and with the Node of the machine', async () => {
    const typed = await readFile(join(ROOT, 'test/support/typed-program.ts'), 'utf8');
    await writeFile(join(server, 'typed.ts'), withServer(typed));
    await writeFile(join(server, 'program.js'), withServer(PROGRAM));
    await writeFile(join(client, 'typed.ts'), typed);
    await writeFile(join(client, 'program.js'), PROGRAM);
    const [main = [], ...others] = PROJECTS;
    for (const flags of others) await compile(client, flags, 'typed.ts');
    await compile(server, main, 'typed.ts');

    await demoFrom(server, ['us-east', 'eu-central'], { PATH: pathOfMachine() }, async (endpoints) => {
      const env = { ...process.env, PATH: pathOfMachine() };
      for (const project of [server, client])
        for (const node of ['node', process.execPath])
          expect(await runProgram(project, node, ['program.js', ...endpoints], env)).toBe('3\n');
      const meridian = (...args: readonly string[]) =>
        runProgram(server, 'node_modules/.bin/meridian', [...args, '--endpoint', endpoints[0] as string], env);
      await meridian('put', 'price', '1.0');
      expect((await meridian('get', 'price')).trim()).toBe('1.0');

      for (const page of ['client', 'watch', 'strong'])
        await writeFile(join(client, `${page}.ts`), await examplesOf(page, endpoints));
      const recipes: string[] = [];
      for (const file of examplesLinkedBy(await readFile(join(ROOT, 'docs/guide/recipes.md'), 'utf8'))) {
        await writeFile(join(client, basename(file)), forCluster(await readFile(join(ROOT, file), 'utf8'), endpoints));
        recipes.push(basename(file));
      }
      await compile(client, main, 'typed.ts');
      await compile(client, EXAMPLES_PROJECT, 'client.ts', ...recipes, 'watch.ts', 'strong.ts');
      const printed = async (page: string) => (await runProgram(client, process.execPath, [`${page}.ts`])).split('\n');
      const nodes = expect.stringMatching(/^http:/) as string;
      expect(await printed('client')).toEqual(['3', 'cart:7', '2 7.9', nodes, "{ name: 'Ada' }", '']);
      let output = '';
      for (const recipe of recipes) output += await runProgram(client, process.execPath, [recipe]);
      expect(output.split('\n')).toEqual([
        '{ items: { tea: 2 } }',
        "{ user: 'ada', theme: 'dark' }",
        'undefined',
        'gold',
        'undefined',
        'ada',
        'undefined',
        expect.stringMatching(/^meridian=\S+; Path=\/; HttpOnly/),
        "{ name: 'Ada' }",
        'true',
        'true',
        'false',
        'true',
        'true',
        'false',
        '[ 30, 70 ]',
        'true',
        'false',
        'true',
        '[]',
        "[ { name: 'Ada', city: 'Turin' } ]",
        "[ [ 'bulb' ], [ 'lamp' ] ]",
        '1',
        '2',
        'false',
        'gold',
        'true',
        'leader 1',
        '',
      ]);
      expect(await printed('watch')).toEqual(['4', 'order/17 { items: 2 }', 'order/17', '']);
      expect(await printed('strong')).toEqual(['70', 'a out-of-bounds', 'written by holder 1', '']);
    });
  });

  it('publish only the documented modules and values', async () => {
    const program = `for (const path of ['', '/client', '/exact-json', '/errors', '/index', '/internal/all'])
      console.log(await import(process.argv[1] + path).then((names) => Object.keys(names).join(), ({ code }) => code));`;
    const exportsOf = async (project: string, name: string) =>
      (await runProgram(project, process.execPath, ['--input-type=module', '-e', program, name])).trim().split('\n');
    const [index, hidden] = [
      'MeridianClient,MeridianRequestError,MeridianUnreachableError',
      'ERR_PACKAGE_PATH_NOT_EXPORTED',
    ];
    expect(await exportsOf(client, '@meridian/client')).toEqual([
      index,
      'MeridianClient',
      'parseExact',
      hidden,
      hidden,
      hidden,
    ]);
    expect(await exportsOf(server, 'meridian/client')).toEqual([index, hidden, 'parseExact', hidden, hidden, hidden]);
  });

  it('have every file that their pages link to', () => {
    const installed = join(server, 'node_modules/meridian');
    const links = globSync(['*.md', 'docs/**/*.md'], { cwd: installed }).flatMap((page) =>
      Array.from(readFileSync(join(installed, page), 'utf8').matchAll(/\]\(([^)#:\s]+)[#)]/g), ([, target = '']) =>
        join(dirname(page), target),
      ),
    );
    expect(links).toContain('docs/operations/production.md');
    expect(links.filter((link) => !existsSync(join(installed, link)))).toEqual([]);
  });
});

/** The examples of a page of the guide as one program, for a cluster of two regions with these endpoints. */
async function examplesOf(page: string, endpoints: readonly string[]): Promise<string> {
  const guide = await readFile(join(ROOT, `docs/guide/${page}.md`), 'utf8');
  const reference = page === 'client' ? await readFile(join(ROOT, 'docs/reference/client.md'), 'utf8') : '';
  const examples = [...(guide + reference).matchAll(/^```ts\n(.*?)^```/gms)].map(([, example]) => example);
  return forCluster(examples.join(''), endpoints);
}

/** Points a program for the demo at the standalone client, and at two regions with these endpoints. */
function forCluster(program: string, endpoints: readonly string[]): string {
  return program
    .replaceAll("'meridian/client'", "'@meridian/client'")
    .replaceAll("'ap-northeast'", "'us-east'")
    .replaceAll(/http:\/\/127\.0\.0\.1:800(\d)/g, (_url, node) => endpoints[node % 2] as string);
}
