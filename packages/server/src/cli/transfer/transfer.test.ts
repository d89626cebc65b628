// @module-tag ci

import { execFileSync } from 'node:child_process';
import { EventEmitter } from 'node:events';
import {
  chmodSync,
  closeSync,
  constants,
  existsSync,
  linkSync,
  lstatSync,
  mkdtempSync,
  openSync,
  readFileSync,
  readSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import type { ListPage } from '@meridian/client/api/types';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { runCommand } from '../command-line.testing.ts';
import { ServedNode } from '../served-node.testing.ts';
import { groupIntoChunks } from './chunks.ts';
import { readFileText } from './formats/file-text.ts';
import { readRows } from './formats/read-rows.ts';
import { splitIntoLines } from './lines.ts';
import { startProgress } from './progress.ts';
import { parseRow } from './row.ts';
import { parseKeepingRawValues } from './value-texts.ts';

const HIDE_CURSOR = '\u001b[?25l';
const SHOW_CURSOR = '\u001b[?25h';

const node = ServedNode.forEachTest();
let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'meridian-transfer-'));
});
afterEach(() => {
  rmSync(directory, { recursive: true });
});

const meridian = (...args: readonly string[]) =>
  runCommand(args, { folder: directory, env: { MERIDIAN_ENDPOINT: node.endpoint } });
const file = (name: string) => readFileSync(join(directory, name), 'utf8');
const forEver = (row: string) => row.replace(/}$/, ',"ttl":null}');
const isListing = (url: URL) => url.pathname.includes('/kv');
const batches = () => node.requests.filter(({ path }) => path.includes('/batch'));

describe('import and export', () => {
  it('copy every row', async () => {
    const rows = Array.from({ length: 1_234 }, (_, at) =>
      JSON.stringify({ key: `k${String(at).padStart(4, '0')}`, value: { at } }),
    );
    rows.push(JSON.stringify({ key: 'z', value: 'AP8=', encoding: 'base64', contentType: 'image/png' }));
    writeFileSync(join(directory, 'in.ndjson'), rows.join('\n'));
    const { code, err } = await meridian('import', 'in.ndjson', '--prefix', 'p:');
    expect({ code, err }).toEqual({
      code: 0,
      err: expect.stringMatching(/^(?:import \d.*\n)*imported 1,235 rows in .*\/s\n$/) as string,
    });
    expect((await node.values()).size).toBe(1_235);
    expect(batches()).toHaveLength(3);
    expect((await meridian('export', 'out.ndjson')).err).toContain('exported 1,235 rows to out.ndjson');
    expect(file('out.ndjson')).toBe(`${rows.map((row) => forEver(row.replace('"key":"', '"key":"p:'))).join('\n')}\n`);
    expect(existsSync(join(directory, 'out.ndjson.partial'))).toBe(false);
  });

  it('keep the exact text of JSON: spaces, escapes, the order of names, duplicate names', async () => {
    const texts = [
      '{"2":1.0,"1":2,"1":{"value":[3]}}',
      '[ 1 , {"value" : "}\\"],\\\\"} ]',
      '"\\u00e4,\\\\"',
      '-0',
      'null',
      '{}',
      '"value"',
    ];
    const items = texts.map(
      (text, at) => `{"key":"k${at} \\"}","value":${text},"siblings":[{"value":${text}}],"expiresAt":null}`,
    );
    items.push('{"key":"lines","value":[1,\n\r 2],"expiresAt":null}');
    node.intercept = (_method, url) =>
      isListing(url) ? { status: 200, raw: Buffer.from(`{"items":[${items.join(',')}]}`) } : undefined;
    expect((await meridian('export', 'out.ndjson')).code).toBe(0);
    const rows = texts.map(
      (text, at) => `{"key":"k${at} \\"}","value":${text},"ttl":null,"siblings":[{"value":${text},"ttl":null}]}`,
    );
    expect(file('out.ndjson')).toBe([...rows, forEver('{"key":"lines","value":[1,   2]}'), ''].join('\n'));
  });

  it('copy text with its media type, and import text that an export has as base64', async () => {
    const texts = ['hello "there"\r\n', '\ufeffa;b', '12', ''];
    const rows = texts.map((value, at) => JSON.stringify({ key: `k${at}`, value, contentType: 'text/csv' }));
    writeFileSync(join(directory, 'in.ndjson'), rows.join('\n'));
    const kept = texts.map((text) => ({ bytes: Buffer.from(text), contentType: 'text/csv' }));
    expect((await meridian('import', 'in.ndjson')).code).toBe(0);
    expect([...(await node.values()).values()]).toEqual(kept);
    await meridian('export', 'new.ndjson');
    expect(file('new.ndjson')).toBe(`${rows.map(forEver).join('\n')}\n`);
    const encoded = kept.map(({ bytes, contentType }, at) =>
      JSON.stringify({ key: `k${at}`, value: bytes.toString('base64'), encoding: 'base64', contentType }),
    );
    writeFileSync(join(directory, 'encoded.ndjson'), encoded.join('\n'));
    for (const name of ['new.ndjson', 'encoded.ndjson']) {
      await node.reset();
      expect((await meridian('import', name)).code).toBe(0);
      expect([...(await node.values()).values()]).toEqual(kept);
    }
  });

  it('accept the JSON that list and get print', async () => {
    await meridian('put', 'a', '{"n":12345678901234567890}');
    await meridian('put', 'b', 'hello');
    const { out } = await meridian('list', '--values', '--json');
    writeFileSync(join(directory, 'in.ndjson'), out + (await meridian('get', 'b', '--json')).out);
    expect((await meridian('import', 'in.ndjson', '--prefix', 'p:', '--last-wins')).code).toBe(0);
    expect((await node.values()).get('p:b')).toEqual((await node.values()).get('b'));
    expect(batches()[0]?.body).toContain('"value":{"n":12345678901234567890}');
    expect(batches()[0]?.body).not.toContain('"context"');
  });

  it('count rows that fail, save them with the reason, and write the others', async () => {
    writeFileSync(
      join(directory, 'in.ndjson'),
      '{"key":"a","value":1}\nnonsense\n\n{"key":"","value":2}\n{"key":"b"}\n{"key":"c","value":3,"op":"x"}\n{"key":"d","value":4}',
    );
    const { code, err } = await meridian('import', 'in.ndjson', '--errors', 'bad.ndjson');
    expect(code).toBe(1);
    expect(err).toContain('imported 2 rows');
    expect(err).toContain('4 failed (see bad.ndjson)');
    const bad = file('bad.ndjson')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as { line: number; code: string });
    expect(bad.map(({ line }) => line).toSorted((left, right) => left - right)).toEqual([2, 4, 5, 6]);
    expect(bad.find(({ line }) => line === 4)?.code).toBe('INVALID_KEY');
    expect([...(await node.values()).keys()]).toEqual(['a', 'd']);
  });

  it('save a failed row in a form that can be imported again', async () => {
    const row = '{"key":"a", "value":{"n":12345678901234567890}}';
    for (const [prefix, kept] of [
      ['', row],
      ['p:', row.replace('"a"', '"p:a"')],
    ] as const) {
      node.intercept = () => ({
        status: 200,
        body: { results: [{ status: 400, code: 'INVALID_BODY', detail: 'no' }] },
      });
      writeFileSync(join(directory, 'in.ndjson'), row);
      await meridian('import', 'in.ndjson', '--errors', 'bad.ndjson', '--prefix', prefix);
      expect(JSON.parse(file('bad.ndjson'))).toMatchObject({ line: 1, row: kept });
    }
  });

  it('print how many rows were written before an import failed', async () => {
    const rows = Array.from({ length: 1_200 }, (_, at) => `{"key":"k${at}","value":1}\n`);
    writeFileSync(join(directory, 'in.ndjson'), rows.join(''));
    node.intercept = (_method, url, body) =>
      url.pathname.endsWith('batch') && body.includes('"k1100"')
        ? { status: 404, body: { code: 'NAMESPACE_NOT_FOUND', detail: 'it was dropped' } }
        : undefined;
    const { code, out, err } = await meridian('import', 'in.ndjson', '--json');
    expect(code).toBe(3);
    expect(JSON.parse(out)).toMatchObject({ written: 1_000, failed: 200 });
    expect(JSON.parse(err.trim().split('\n').at(-1) ?? '')).toMatchObject({ code: 'NAMESPACE_NOT_FOUND' });
    // An import that did not begin has no summary.
    const { out: nothing, err: line } = await meridian('import', 'in.ndjson', '--endpoint', 'ftp://x', '--json');
    expect([nothing, line.split('\n').length]).toEqual(['', 2]);
  });

  it('retry only the rows with a temporary failure', async () => {
    let calls = 0;
    node.intercept = (_method, url) => {
      if (!url.pathname.endsWith('batch') || ++calls > 2) return undefined;
      if (calls === 1) return { status: 503, body: { code: 'SHUTTING_DOWN', detail: 'The node is stopping.' } };
      return {
        status: 200,
        body: { results: [{ status: 201 }, { status: 503, code: 'QUORUM_UNAVAILABLE', detail: 'x' }] },
      };
    };
    writeFileSync(join(directory, 'in.ndjson'), '{"key":"a","value":1}\n{"key":"b","value":2}\n');
    expect((await meridian('import', 'in.ndjson')).code).toBe(0);
    expect(batches()).toHaveLength(3);
    expect([...(await node.values()).keys()]).toEqual(['b']);
  });

  it('find the row that caused the rejection of a whole batch', async () => {
    node.intercept = (_method, url, body) =>
      url.pathname.endsWith('batch') && body.includes('poison')
        ? { status: 400, body: { code: 'INVALID_BODY', detail: 'no' } }
        : undefined;
    writeFileSync(
      join(directory, 'in.ndjson'),
      Array.from({ length: 9 }, (_, at) => `{"key":"k${at}","value":"${at === 5 ? 'poison' : at}"}\n`).join(''),
    );
    const { code, err } = await meridian('import', 'in.ndjson');
    expect(code).toBe(1);
    expect(err).toContain('line 6: no (INVALID_BODY)');
    expect((await node.values()).size).toBe(8);
  });

  it('stop after one batch if the server is not a Meridian node', async () => {
    writeFileSync(
      join(directory, 'in.ndjson'),
      Array.from({ length: 9 }, (_, at) => `{"key":"k${at}","value":1}\n`).join(''),
    );
    for (const reply of [
      { status: 200, body: {} },
      { status: 200, raw: Buffer.from('<html>') },
      { status: 302, headers: { location: 'https://other.example/' } },
    ]) {
      node.requests.length = 0;
      node.intercept = () => reply;
      const { code, err } = await meridian('import', 'in.ndjson');
      expect({ code, batches: batches().length }).toEqual({ code: 1, batches: 1 });
      expect(err).toMatch(/^meridian: [^\n]* \(NOT_MERIDIAN\)\n$/);
    }
  });

  it('leave no file after a failed export', async () => {
    node.intercept = () => ({ status: 500, body: { code: 'INTERNAL', detail: 'x' } });
    expect((await meridian('export', 'out.ndjson')).code).toBe(1);
    expect(existsSync(join(directory, 'out.ndjson'))).toBe(false);
    expect(existsSync(join(directory, 'out.ndjson.partial'))).toBe(false);
  });

  it('leave no file after an export that a signal ended', async () => {
    const kill = vi.spyOn(process, 'kill').mockReturnValue(true);
    try {
      for (const isTerminal of [false, true]) {
        const signals = new EventEmitter();
        kill.mockClear();
        let left: boolean | undefined;
        node.intercept = (_method, url) => {
          if (left !== undefined || !isListing(url)) return undefined;
          expect(existsSync(join(directory, 'out.ndjson.partial'))).toBe(true);
          signals.emit('SIGINT');
          left = existsSync(join(directory, 'out.ndjson.partial'));
          return { status: 500, body: { code: 'INTERNAL', detail: 'x' } };
        };
        await runCommand(['export', 'out.ndjson'], {
          folder: directory,
          isTerminal,
          signals,
          env: { MERIDIAN_ENDPOINT: node.endpoint },
        });
        expect(left).toBe(false);
        expect(kill.mock.calls).toContainEqual([process.pid, 'SIGINT']);
        expect(signals.eventNames()).toEqual([]);
      }
    } finally {
      kill.mockRestore();
    }
  });

  it('write into a pipe, and do not replace it with a file', async () => {
    await meridian('put', 'a', '1');
    execFileSync('mkfifo', [join(directory, 'pipe')]);
    const reader = openSync(join(directory, 'pipe'), constants.O_RDONLY | constants.O_NONBLOCK);
    try {
      expect((await meridian('export', 'pipe')).code).toBe(0);
      expect(lstatSync(join(directory, 'pipe')).isFIFO()).toBe(true);
      const bytes = Buffer.alloc(100);
      expect(bytes.toString('utf8', 0, readSync(reader, bytes))).toBe('{"key":"a","value":1,"ttl":null}\n');
    } finally {
      closeSync(reader);
    }
  });

  it('follow a symbolic link, and keep the link', async () => {
    await meridian('put', 'a', '1');
    writeFileSync(join(directory, 'real.ndjson'), 'old');
    symlinkSync('real.ndjson', join(directory, 'link.ndjson'));
    expect((await meridian('export', 'link.ndjson')).code).toBe(0);
    expect(file('real.ndjson')).toBe('{"key":"a","value":1,"ttl":null}\n');
    expect(lstatSync(join(directory, 'link.ndjson')).isSymbolicLink()).toBe(true);
  });

  it('write files that only this user can read, and keep the permissions of a file that they replace', async () => {
    const run = (args: readonly string[]) =>
      runCommand(args, {
        folder: directory,
        env: { MERIDIAN_ENDPOINT: node.endpoint },
        stdin: '{"key":"a","value":1}\n',
      });
    const modeOf = (name: string) => lstatSync(join(directory, name)).mode & 0o777;
    await run(['import', '-', '--errors', 'failed']);
    await run(['export', 'rows']);
    expect([modeOf('failed'), modeOf('rows')]).toEqual([0o600, 0o600]);
    chmodSync(join(directory, 'rows'), 0o660);
    await run(['export', 'rows']);
    expect(modeOf('rows')).toBe(0o660);
  });

  it('do not write through a link that has the name of the unfinished file', async () => {
    writeFileSync(join(directory, 'other'), 'kept');
    symlinkSync(join(directory, 'other'), join(directory, 'rows.partial'));
    const { code } = await runCommand(['export', 'rows'], {
      folder: directory,
      env: { MERIDIAN_ENDPOINT: node.endpoint },
    });
    expect([code, readFileSync(join(directory, 'other'), 'utf8')]).toEqual([0, 'kept']);
  });

  it('reject an --errors file that is the imported file', async () => {
    writeFileSync(join(directory, 'in.ndjson'), '{"key":"a","value":1}\n');
    linkSync(join(directory, 'in.ndjson'), join(directory, 'same.ndjson'));
    for (const name of ['in.ndjson', 'same.ndjson'])
      expect(await meridian('import', 'in.ndjson', '--errors', name)).toMatchObject({ code: 2, out: '' });
    expect(file('in.ndjson')).toBe('{"key":"a","value":1}\n');
  });
});

function textIn(output: PassThrough): string {
  const pieces: Buffer[] = [];
  for (let piece = output.read() as Buffer | null; piece; piece = output.read() as Buffer | null) pieces.push(piece);
  return Buffer.concat(pieces).toString();
}

describe('the progress bar', () => {
  it('never goes back, although batches finish in any order', () => {
    const stderr = Object.assign(new PassThrough(), { isTTY: true, columns: 80 });
    const progress = startProgress({ stderr, signals: new EventEmitter() }, 'import', 100);
    const shown = (done: number) => {
      textIn(stderr);
      progress.update(done, 1);
      progress.stop();
      return textIn(stderr);
    };
    progress.update(60, 1);
    expect(shown(20)).toContain('60%');
  });

  it('is a line every five seconds without a terminal, whatever is counted', () => {
    const stderr = new PassThrough();
    const now = vi.spyOn(performance, 'now').mockReturnValue(0);
    const progress = startProgress({ stderr, signals: new EventEmitter() }, 'restored', 20_000);
    now.mockReturnValue(5_000);
    progress.update(5_000, 5_000);
    now.mockRestore();
    expect(textIn(stderr)).toBe('restored 5,000 rows (25%), 1,000/s\n');
  });

  it('shows the cursor again, then lets a signal end the process', () => {
    const kill = vi.spyOn(process, 'kill').mockReturnValue(true);
    const signals = new EventEmitter();
    const stderr = Object.assign(new PassThrough(), { isTTY: true, columns: 80 });
    const progress = startProgress({ stderr, signals }, 'import', 100);
    try {
      expect(textIn(stderr)).toContain(HIDE_CURSOR);
      signals.emit('SIGINT');
      expect(kill.mock.calls).toEqual([[process.pid, 'SIGINT']]);
      expect(textIn(stderr)).toContain(SHOW_CURSOR);
      expect(signals.eventNames()).toEqual([]);
    } finally {
      progress.stop();
      kill.mockRestore();
    }
  });
});

async function* pieces(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

async function gather<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const gathered: Item[] = [];
  for await (const item of items) gathered.push(item);
  return gathered;
}

describe('rows', () => {
  it('are read from a page with the exact text of their values', async () => {
    const text = fc
      .tuple(fc.json(), fc.constantFrom('', ' ', ' \t'), fc.nat(3))
      .map(([json, blank, space]) => `${blank}${JSON.stringify(JSON.parse(json), null, space)}${blank}`);
    const item = fc.record({ key: fc.json(), value: text, before: fc.json(), after: fc.json() });
    await fc.assert(
      fc.property(fc.array(item, { maxLength: 5 }), fc.json(), (items, cursor) => {
        const page = items.map(
          ({ key, value, before, after }) =>
            `{"key":${JSON.stringify(key)},"x":${before},"value":${value},"siblings":[{"value":${after}}],"y":${after}}`,
        );
        const parsed = parseKeepingRawValues(`{"items":[${page.join(',')}],"cursor":${cursor}}`) as ListPage;
        expect(parsed.items.map(({ key, value }) => ({ key, value }))).toEqual(
          items.map(({ key, value }) => ({ key, value })),
        );
      }),
    );
  });

  it('are split at line ends, wherever the stream is split', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.string({ unit: 'binary' }).map((text) => text.replaceAll(/[\r\n]/g, ''))),
        fc.integer({ min: 1, max: 7 }),
        fc.constantFrom('\n', '\r\n', '\r'),
        async (lines, size, end) => {
          const bytes = Buffer.from(lines.map((line) => line + end).join(''));
          const found = await gather(
            splitIntoLines(readFileText({ name: 'in', read: () => pieces(bytes, size) }, 'utf-8')),
          );
          expect(found).toEqual(lines.map((line, at) => ({ number: at + 1, text: Buffer.from(line).toString() })));
        },
      ),
    );
  });

  it('become operations with the same value, and the key with its prefix', async () => {
    await fc.assert(
      fc.property(fc.string(), fc.json(), fc.string(), fc.boolean(), (key, value, prefix, isKeyFirst) => {
        const fields = [`"key": ${JSON.stringify(key)}`, `"value":${value}`];
        const row = parseRow(` {${(isKeyFirst ? fields : fields.toReversed()).join(', ')} }`, prefix);
        if ('problem' in row) throw new Error(row.problem);
        expect(row.key).toBe(prefix + key);
        expect(JSON.parse(row.operation)).toEqual({
          op: 'put',
          key: prefix + key,
          value: JSON.parse(value) as unknown,
        });
      }),
    );
  });

  it('are grouped into limited chunks, in order, without duplicate keys', async () => {
    const texts = Array.from({ length: 1_700 }, (_, at) =>
      JSON.stringify({ key: `k${at % 600}`, value: 'x'.repeat(at % 9 === 0 ? 300_000 : 10) }),
    );
    const read = () => pieces(Buffer.from(texts.join('\n')), 65_536);
    const chunks = await gather(
      groupIntoChunks(
        readRows({ name: 'in', read }, {}, async () => {}),
        () => 0,
        () => {},
      ),
    );
    expect(chunks.flatMap(({ rows }) => rows.map(({ line }) => line))).toEqual(texts.map((_, at) => at + 1));
    for (const { rows } of chunks) {
      expect(new Set(rows.map(({ key }) => key)).size).toBe(rows.length);
      expect(rows.length).toBeLessThanOrEqual(500);
      expect(rows.reduce((sum, row) => sum + row.operation.length, 0)).toBeLessThanOrEqual(1_048_576);
    }
  });
});
