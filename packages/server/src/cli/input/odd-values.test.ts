// @module-tag ci

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { orUndefined } from '@meridian/core/base/or-undefined';
import type { Command } from 'commander';
import * as fc from 'fast-check';
import { afterAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { toStandardForm } from '../../http/request/proxy-safe-form.ts';
import { runCommand } from '../command-line.testing.ts';
import type { Dependencies } from '../dependencies.ts';
import { program } from '../program.ts';

/** Values that no command may take for a number, for a part of its request, or for no value. */
const ODD = ['', 'NaN', '1e999', '9'.repeat(400), '60},{"op":"delete","key":"b"', 'a\r\nb: c', 'a/../b?c=d&e#f%41'];
const PIECES = ['"', '\\', '{', '}', ',', ':', '/', '?', '&', '#', '%', '+', '\n', 'é', '😀', 'null', '1'];
const ODD_TEXT = fc.string({ unit: fc.constantFrom(...PIECES), minLength: 2 }).map((text) => `x${text}x`);
/** Stands where the odd value will. It is no number, time or choice, so options that take those reject it. */
const PLAIN = 'plain';

/** The words that a command needs after its name. Its arguments come first. */
const NEEDED: Readonly<Record<string, string>> = {
  put: 'a 1',
  increment: 'a 1',
  merge: 'a {}',
  touch: 'a --ttl=1',
  import: '-',
  transaction: '-',
  export: '-',
  list: '',
  watch: '',
  'namespace drop': 'a --purge',
  'token create': 'a --role=reader',
  'role set': 'a --grant=read:a',
  'layout plan': '',
  'layout apply': '',
  'wan limit': 'a b 1Mbit',
  'wan rtt': 'a b 1',
  'wan loss': '0.1',
};
const STDIN: Readonly<Record<string, string>> = {
  import: '{"key":"a","value":1}',
  transaction: '{"op":"get","key":"a"}',
};
/** They read a backup or another server before they send anything. */
const OTHER_SOURCES = /^(backup|redis-check)/;
/** Names of files and columns stay on this machine. */
const LOCAL = /FILE|COLUMN|--endpoint|--separator|--encoding|--ttl-attribute/;
/** These have a syntax of their own, so their parts arrive in several places. They have their own cases below. */
const STRUCTURED = /^(VALUE|BY|JSON|--local-reads|--grant)/;
/** Most commands have these, so each gets only a few of the values. */
const SHARED = /^--(timeout-ms|consistency|namespace)/;

const directory = mkdtempSync(join(tmpdir(), 'meridian-odd-values-'));
afterAll(() => rmSync(directory, { recursive: true }));

let requests: unknown[] = [];
let lastBody = '';
beforeEach(() => {
  vi.stubGlobal('fetch', async (...sent: Parameters<typeof fetch>) => {
    const request = new Request(...sent);
    lastBody = await request.text();
    requests.push(partsOf(request, lastBody));
    // This lets `namespace create` go on to its write. All other commands end at their first request.
    const isLookup = request.method === 'GET' && /\/namespaces\/[^/]+$/.test(request.url);
    const [status, code] = isLookup ? [404, 'NAMESPACE_NOT_FOUND'] : [403, 'FORBIDDEN'];
    return Response.json({ code }, { status });
  });
  return () => vi.unstubAllGlobals();
});

/** A request as a node reads it. */
function partsOf(request: Request, text: string): unknown {
  const usual = { method: request.method, url: request.url.replace(/^\w+:\/\/[^/]+/, '') };
  toStandardForm(usual);
  const [path = '', query] = usual.url.split('?');
  const [, route = path, key = ''] = /^(.*?\/kv\/)(.*)$/.exec(path) ?? [];
  const parts = {
    method: usual.method,
    path: [...route.split('/'), key].map(decodeURIComponent),
    query: { prefix: '', ...Object.fromEntries(new URLSearchParams(query)) },
    headers: Object.fromEntries([...request.headers].filter(([name]) => !/timeout|nonce/.test(name))),
    body: orUndefined(() => JSON.parse(text) as unknown) ?? text,
  };
  return JSON.parse(
    JSON.stringify(parts).replaceAll(/bench-[0-9a-f]+|write-id=[\w.]+|[0-9a-f]{8}-[0-9a-f-]{27}/g, 'random'),
  );
}

interface Input {
  readonly name: string;
  /** The words after the name of the command, with this value for the input. */
  readonly words: (value: string) => readonly string[];
}

function inputsOf(command: Command, name: string): readonly Input[] {
  const needed = NEEDED[name]?.split(' ').filter(Boolean) ?? command.registeredArguments.map(() => 'a');
  const given = needed.filter((word) => !word.startsWith('--'));
  const flags = [
    ...needed.slice(given.length),
    ...(command.options.some(({ long }) => long === '--yes') ? ['--yes'] : []),
  ];
  return [
    ...command.registeredArguments.map((argument, at) => ({
      name: argument.name(),
      words: (value: string) => [...flags, '--', ...given.toSpliced(at, 1, value)],
    })),
    ...command.options
      .filter((option) => option.required || option.optional)
      .map((option) => ({
        name: option.flags,
        words: (value: string) => [
          ...flags,
          `${option.long}=${value}`,
          '--',
          ...(option.long === '--prefix' && name === 'delete' ? [] : given),
        ],
      })),
  ].filter((input) => !LOCAL.test(input.name) && !STRUCTURED.test(input.name));
}

function commandsIn(group: Command, path: readonly string[] = []): readonly { name: string; command: Command }[] {
  return group.commands.flatMap((command) => {
    const names = [...path, command.name()];
    if (command.commands.length > 0) return commandsIn(command, names);
    return command.options.some(({ long }) => long === '--endpoint') ? [{ name: names.join(' '), command }] : [];
  });
}

const COMMANDS = commandsIn(program({ version: '', env: {} } as Dependencies))
  .filter(({ name }) => !OTHER_SOURCES.test(name))
  .map(({ name, command }) => ({ name, inputs: inputsOf(command, name) }))
  .filter(({ inputs }) => inputs.length > 0);

async function sentFor(name: string, words: readonly string[]) {
  requests = [];
  const outcome = await runCommand([...name.split(' '), ...words], { folder: directory, stdin: STDIN[name] ?? '' });
  return { ...outcome, requests };
}

describe.each(COMMANDS)('meridian $name', ({ name, inputs }) => {
  it.each(inputs)('sends an odd $name as that one value, or rejects it', async (input) => {
    const plain = await sentFor(name, input.words(PLAIN));
    expect(plain.requests.length > 0 || /\bexpected\b|\bplain\b/.test(plain.err), plain.err).toBe(true);
    const seed = name.length + inputs.indexOf(input);
    const known = SHARED.test(input.name) ? await fc.sample(fc.constantFrom(...ODD), { seed, numRuns: 1 }) : ODD;
    for (const value of [...known, ...(await fc.sample(ODD_TEXT, { seed, numRuns: 1 }))]) {
      const odd = await sentFor(name, input.words(value));
      const wanted: unknown[] = JSON.parse(
        JSON.stringify(plain.requests).replaceAll(PLAIN, () => JSON.stringify(value).slice(1, -1)),
      );
      if (odd.err.startsWith('The cursor is empty')) continue;
      // A command that rejects the value ends early.
      expect(odd.requests, JSON.stringify(value)).toEqual(wanted.slice(0, odd.requests.length));
      expect([odd.code, odd.err]).toEqual([expect.toSatisfy((code) => code !== 0), expect.stringMatching(/\w/)]);
    }
  });
});

it.each([
  ['put', ['a', '1e999'], '{"value":1e999}'],
  ['put', ['a', '1,"ttl":5'], '1,"ttl":5'],
  ['increment', ['a', '{"n":1e999}'], '{"increment":{"n":1e999}}'],
  ['merge', ['a', '{"n":1e999}'], '{"merge":{"n":1e999}}'],
  ['namespace create', ['a', '--local-reads', 'a"],"b'], '{"localReads":["a\\"]","\\"b"]}'],
  ['role set', ['a', '--grant', 'read:a:"},{'], '{"grants":[{"verbs":["read"],"namespace":"a","prefix":"\\"},{"}]}'],
])('sends the body of %s %j as it was meant', async (name, words, body) => {
  await sentFor(name, words);
  expect(lastBody).toBe(body);
});

it.each([
  ['increment', ['a', '1,"ttl":5']],
  ['increment', ['a', 'NaN']],
  ['increment', ['a', '--max', '9007199254740993']],
  ['merge', ['a', '{"n":1},"ttl":5']],
  ['put', ['a', '1,"ttl":5', '--type', 'application/json']],
])('rejects %s %j', async (name, words) => {
  expect(await sentFor(name, words)).toMatchObject({ code: 2, requests: [] });
});
