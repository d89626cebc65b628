// @module-tag ci

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import iconv from 'iconv-lite';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type Outcome, runCommand } from '../command-line.testing.ts';
import { ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest();
let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'meridian-formats-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

/** Imports a file with this content. */
function importing(content: string | Uint8Array, ...flags: readonly string[]): Promise<Outcome> {
  writeFileSync(join(directory, 'in'), content);
  return runCommand(['import', 'in', ...flags], { folder: directory, env: { MERIDIAN_ENDPOINT: node.endpoint } });
}

/** The stored values: text as it is, a JSON value in an array. */
async function stored(): Promise<Readonly<Record<string, unknown>>> {
  const entries = [...(await node.values())].map(([key, { bytes, contentType }]) => {
    const text = bytes.toString();
    return [key, contentType === 'application/json' ? [JSON.parse(text)] : text];
  });
  return Object.fromEntries(entries) as Readonly<Record<string, unknown>>;
}

const ROWS = [
  { key: 'a', value: 1 },
  { key: 'b', value: { city: 'Reykjavík', tags: ['x, "y"', ']}'] } },
];
const STORED = { a: [1], b: [ROWS[1]?.value] };

describe('import reads', () => {
  it.each([
    ['newline-delimited JSON', ROWS.map((row) => JSON.stringify(row)).join('\n')],
    ['a JSON array on one line', JSON.stringify(ROWS)],
    ['a JSON array over many lines', JSON.stringify(ROWS, null, 2)],
    ['objects over many lines', ROWS.map((row) => JSON.stringify(row, null, 2)).join('\n')],
    ['a JSON array without its brackets', ROWS.map((row) => JSON.stringify(row)).join(',\n')],
    ['two arrays', ROWS.map((row) => JSON.stringify([row])).join('\n')],
  ])('%s, plain and gzipped, from a file and from stdin', async (_name, text) => {
    for (const content of [text, gzipSync(text), gzipSync(gzipSync(text))]) {
      await node.reset();
      expect(await importing(content)).toMatchObject({ code: 0, err: expect.stringContaining('imported 2 rows') });
      expect(await stored()).toEqual(STORED);
      await node.reset();
      const env = { MERIDIAN_ENDPOINT: node.endpoint };
      expect((await runCommand(['import', '-'], { stdin: content, env })).code).toBe(0);
      expect(await stored()).toEqual(STORED);
    }
  });

  it('CSV with columns key, value and ttl', async () => {
    const text = 'key,value,ttl\na,"x, ""y""\nz",\nb,007,\nc,{"n":[1]},5m\n';
    for (const content of [text, text.replaceAll('\n', '\r\n'), gzipSync(text)]) {
      expect((await importing(content)).code).toBe(0);
      const a = content === text.replaceAll('\n', '\r\n') ? 'x, "y"\r\nz' : 'x, "y"\nz';
      expect(await stored()).toEqual({ a, b: '007', c: [{ n: [1] }] });
      expect(node.requests.at(-1)?.body).toContain('"ttl":300');
    }
  });

  it('CSV with other columns, as an object', async () => {
    const text = 'id;name;price\n1;Tea;2,50\n2;Salt;0,90';
    expect((await importing(text, '--key', 'id', '--prefix', 'article:')).code).toBe(0);
    expect(await stored()).toEqual({
      'article:1': [{ name: 'Tea', price: '2,50' }],
      'article:2': [{ name: 'Salt', price: '0,90' }],
    });
  });
});

const CSV = 'key,value\na,Zoë\nb,"x, ""y"""\nc,007\n';
const utf16 = (text: string, mark = '\ufeff') => Buffer.from(mark + text, 'utf16le');

describe('import reads the same from CSV', () => {
  it.each<[string, string | Uint8Array, ...string[]]>([
    ['with a byte-order mark, as Excel saves it', `\ufeff${CSV.replaceAll('\n', '\r\n')}`],
    ['in UTF-16', utf16(CSV)],
    ['in UTF-16 with the upper byte first', utf16(CSV).swap16()],
    ['in UTF-16 without a mark, if a flag names it', utf16(CSV, ''), '--encoding', 'utf-16le'],
    ['in UTF-32, if a flag names it', iconv.encode(CSV, 'utf-32'), '--encoding', 'utf-32'],
    ['with a byte-order mark, whatever a flag names', utf16(CSV), '--encoding', 'windows-1252'],
    ['in Windows-1252, if a flag names it', iconv.encode(CSV, 'windows-1252'), '--encoding', 'windows-1252'],
    ['in Windows-1252 by another name', iconv.encode(CSV, 'windows-1252'), '--encoding', 'latin1'],
    ['in the code page of DOS', iconv.encode(CSV, 'cp850'), '--encoding', 'cp850'],
    ['with lone carriage returns', CSV.replaceAll('\n', '\r')],
    ['with mixed line ends', CSV.replace('\n', '\r\n')],
    ['without a last line end', CSV.trimEnd()],
    ['with semicolons', 'key;value\na;Zoë\nb;"x, ""y"""\nc;007\n'],
    ['with tabs', 'key\tvalue\na\tZoë\nb\tx, "y"\nc\t007\n'],
    ['with bars', 'key|value\na|Zoë\nb|x, "y"\nc|007\n'],
    ['with a separator named by a flag', 'key^value\na^Zoë\nb^x, "y"\nc^007\n', '--separator', '^'],
    ['with a tab named by a flag', 'key\tvalue\na\tZoë\nb\tx, "y"\nc\t007\n', '--separator', 'tab'],
    ['with the separator in its first line', 'sep=^\r\nkey^value\r\na^Zoë\r\nb^"x, ""y"""\r\nc^007\r\n'],
    ['with all cells in quotes', '"key","value"\n"a","Zoë"\n"b","x, ""y"""\n"c","007"\n'],
    ['with a separator at the end of each line', 'key,value,\na,Zoë,\nb,"x, ""y""",\nc,007,\n'],
    ['with one more separator in the header', 'key,value,\na,Zoë\nb,"x, ""y"""\nc,007\n'],
    ['with a title over several lines', `"Things\r\nwe sell"\r\nand more\r\n${CSV}`],
    ['with blank rows', 'key,value\n\na,Zoë\n,\nb,"x, ""y"""\n  \nc,007\n\n\n'],
    ['with a title', `Things we sell\n\n${CSV}`],
    ['with a title as wide as the table', `Things we sell,\n,\n${CSV}`],
    ['with comments above', `# made by us, 2024\n# see also\n${CSV}`],
    ['with spaces after separators', 'key, value\na, Zoë\nb, "x, ""y"""\nc, 007\n'],
    ['with spaces around keys and names', ' Key ,VALUE\na ,Zoë\n b,"x, ""y"""\nc,007\n'],
    ['with spaces after quotes', 'key,value\n"a" ,"Zoë" \nb,"x, ""y""" \nc,007\n'],
    ['joined from two files', `${CSV.slice(0, 16)}\ufeff${CSV.replace('a,Zoë\n', '')}`],
    ['as psql prints it', ' key | value \n-----+--------\n a   | Zoë\n b   | x, "y"\n c   | 007\n'],
    ['as a Markdown table', '| key | value |\n| --- | --- |\n| a | Zoë |\n| b | x, "y" |\n| c | 007 |\n'],
  ])('%s', async (_name, content, ...flags) => {
    const { code, err } = await importing(content, ...flags);
    expect({ code, err }).toEqual({ code: 0, err: expect.stringContaining('imported 3 rows') as string });
    expect(await stored()).toEqual({ a: 'Zoë', b: 'x, "y"', c: '007' });
  });
});

describe('import of CSV', () => {
  const TYPES = 'id,a,b,c,d,e,f\n1,7,-1.50,TRUE,2024-01-02,1E+05,\n2,12,3,yes,+49,2,1234567890123456\n';

  it('keeps cells as text; with --detect-types, converts numbers that lose nothing', async () => {
    await importing(TYPES, '--key', 'id');
    expect((await stored())['1']).toEqual([{ a: '7', b: '-1.50', c: 'TRUE', d: '2024-01-02', e: '1E+05', f: '' }]);
    await importing(TYPES, '--key', 'id', '--detect-types');
    expect(await stored()).toEqual({
      1: [{ a: 7, b: -1.5, c: true, d: '2024-01-02', e: 1e5, f: '' }],
      2: [{ a: 12, b: 3, c: 'yes', d: '+49', e: 2, f: '1234567890123456' }],
    });
    expect(node.requests.at(-1)?.body).toContain('"b":-1.50');
  });

  it.each<[string, string, readonly unknown[]]>([
    ['postcodes', '07030 90210', ['07030', '90210']],
    ['long numbers', '123456789012345 1234567890123456', ['123456789012345', '1234567890123456']],
    ['article numbers', '12E5 1200', ['12E5', '1200']],
    ['versions', '1.2 1.2.3', ['1.2', '1.2.3']],
    ['decimal commas', '2,5 2', ['2,5', '2']],
    ['weights with a decimal point', '1.125 2.5 12', [1.125, 2.5, 12]],
    ['weights below one', '1.125 0.250', [1.125, 0.25]],
    ['dots that may separate thousands', '1.234 12', ['1.234', '12']],
    ['numbers and words', '7 n/a true', [7, 'n/a', true]],
  ])('gives the numbers of one column one type: %s', async (_name, cells, expected) => {
    const text = `key;value\n${cells
      .split(' ')
      .map((cell, at) => `${at};${cell}\n`)
      .join('')}`;
    await importing(text, '--detect-types');
    expect(Object.values(await stored()).flat()).toEqual(expected);
  });

  it('names the columns whose numbers stay text because of commas', async () => {
    const text = 'key;price;sum;stock;zip;size;note\n1,1;2,5;1,234.50;1.234;07030;7;a, b\n';
    const { err } = await importing(text, '--detect-types');
    expect(err).toContain('The numbers in "price", "sum", "stock" stay text');
    expect((await importing(text, '--detect-types', '--value', 'size')).err).not.toContain('stay text');
  });

  it('looks at all rows for the types, also in a pipe', async () => {
    // The beginning is measured in bytes, so long keys fill it with few rows.
    const words = Array.from({ length: 200 }, (_, at) => `${at === 0 ? 'w0' : `w${at}`.padEnd(600, '-')},90210\n`).join(
      '',
    );
    const text = `key,value\n${words}last,07030\n`;
    await importing(gzipSync(text), '--detect-types');
    expect(await stored()).toMatchObject({ w0: '90210', last: '07030' });
    const env = { MERIDIAN_ENDPOINT: node.endpoint };
    await node.reset();
    await runCommand(['import', '--detect-types'], { stdin: text, env });
    expect(await stored()).toMatchObject({ w0: '90210', last: '07030' });
  });

  it('reads the columns that flags name', async () => {
    const text = 'ID,Value,Unit,,note\n7,1,kg,,\n';
    expect((await importing(text, '--key', 'id')).err).toContain('The columns "Unit", "note" would be lost');
    await importing(text, '--key', 'id', '--value', 'unit');
    expect(await stored()).toEqual({ 7: 'kg' });
    await importing(text, '--key', 'id', '--value', 'all');
    expect(await stored()).toEqual({ 7: [{ Value: '1', Unit: 'kg', note: '' }] });
  });

  it.each([
    ['one more column', ',price\ntea,2.5\nsalt,0.9\n', { price: '2.5' }],
    ['two more columns', ',name,price\ntea,Tea,2.5\nsalt,Salt,0.9\n', { name: 'Tea', price: '2.5' }],
    ['the quotes of R', '"","price"\n"tea",2.5\n"salt",0.9\n', { price: '2.5' }],
  ])('reads a data frame, whose first column has no name: %s', async (_name, text, tea) => {
    const { err } = await importing(text);
    expect(err).toMatch(/--key 'column 1'\n$/);
    expect((await importing(text, '--key', 'column 1')).code).toBe(0);
    expect(await stored()).toMatchObject({ tea: [tea], salt: [{}] });
  });

  it('prints how it read the file', async () => {
    const { err } = await importing('id;name\n1;Tea', '--key', 'id');
    expect(err).toContain('in is read as CSV with the separator ";". Key: "id". Value: an object of "name".');
  });

  it('reports bad rows with their lines, and writes the others', async () => {
    const rows = [
      'key,value,ttl',
      'a,"two\r\nlines",60.0',
      'b',
      'c,1,2,3',
      ',1,',
      'd,1,soon',
      'e,"open,',
      'f,1,',
      'g,"1",',
      'h,\0,',
      'i,5" pipe,1h',
      'j,"Tea" and "Salt",',
      String.raw`k,"Tea, \"black\"",`,
    ];
    const { code } = await importing(rows.join('\n'), '--errors', 'bad');
    expect(code).toBe(1);
    expect(await stored()).toEqual({ a: 'two\r\nlines', i: '5" pipe', j: '"Tea" and "Salt"' });
    const bad = readFileSync(join(directory, 'bad'), 'utf8').trim().split('\n');
    expect(bad.map((line) => JSON.parse(line) as object)).toMatchObject([
      { line: 4, row: 'b', detail: expect.stringContaining('1 cell, but the header has 3') },
      { line: 5, row: 'c,1,2,3', detail: expect.stringContaining('cell 4') },
      { line: 6, row: ',1,', detail: expect.stringContaining('key is missing') },
      { line: 7, row: 'd,1,soon', detail: expect.stringContaining('"soon"') },
      { line: 8, row: 'e,"open,\nf,1,\ng,"1",', detail: expect.stringContaining('up to line 10') },
      { line: 11, detail: expect.stringContaining('NUL bytes') },
      { line: 14, detail: expect.stringContaining(String.raw`Quotes in this row are escaped as \"`) },
    ]);
  });

  it('stores JSON only from a column that has nothing else', async () => {
    await importing('id,source,tags\n1,[1],[1]\n2,[a],\n3,,{}\n', '--key', 'id');
    expect(await stored()).toEqual({
      1: [{ source: '[1]', tags: [1] }],
      2: [{ source: '[a]', tags: '' }],
      3: [{ source: '', tags: {} }],
    });
  });

  it('keeps columns that share a name, and a column named all', async () => {
    await importing('id,Why?,Why?,Why? 2,all\n1,a,b,c,d\n', '--key', 'id', '--value', 'all');
    expect(await stored()).toEqual({ 1: [{ 'Why?': 'a', 'Why? 3': 'b', 'Why? 2': 'c', all: 'd' }] });
    await importing('id,value,all\n1,a,b\n', '--key', 'id', '--value', 'ALL');
    expect(await stored()).toEqual({ 1: 'b' });
  });
});

describe('import of JSON', () => {
  it('reads key and value from the fields that flags name', async () => {
    const text = '[{"id":12345678901234567890,"name":"Tea","n":1.0},{"id":"b","name":"Salt","n":2}]';
    expect((await importing(text, '--key', 'id')).code).toBe(0);
    expect(node.requests.at(-1)?.body).toContain('"key":"12345678901234567890","value":{"name":"Tea","n":1.0}');
    expect((await importing(text, '--key', 'id', '--value', 'name')).code).toBe(0);
    expect(await stored()).toEqual({ '12345678901234567890': ['Tea'], b: ['Salt'] });
  });

  it('reads the same TTLs as from CSV', async () => {
    const rows = (ttl: unknown) => JSON.stringify([{ key: 'a', value: { ttl }, ttl }]);
    const sent = () => /"ttl":([^}]*)}\]}$/.exec(node.requests.at(-1)?.body ?? '')?.[1];
    for (const [ttl, seconds] of Object.entries({ '12h': '43200', 60: '60', null: 'null' })) {
      expect((await importing(rows(ttl))).code).toBe(0);
      expect(sent()).toBe(seconds);
      expect((await importing(rows(ttl), '--key', 'KEY', '--prefix', 'p:')).code).toBe(0);
      expect(sent()).toBe(seconds);
    }
    expect((await importing(rows('soon'))).err).toContain('"ttl" must be seconds, a time such as 5m');
  });

  it('prints a problem in one line, and names an empty file', async () => {
    expect((await importing('[\n  {\n    "key": "a",\n    "value": NaN\n  }\n]')).err.split('\n')).toHaveLength(3);
    expect(await importing('\n')).toMatchObject({
      code: 0,
      err: expect.stringMatching(/^in is empty\.\nimported 0 rows/),
    });
  });

  it('continues after a broken element', async () => {
    const { code, err } = await importing('[\n{"key":"a","value":1},\n{"key":"b,"value":2},\n{"key":"c","value":3}\n]');
    expect(code).toBe(1);
    expect(err).toContain('line 3, item 2: The row is not JSON');
    expect(await stored()).toEqual({ a: [1], c: [3] });
  });
});

describe('import rejects', () => {
  it('a table without a key, and lists its columns', async () => {
    const { code, err } = await importing('id,name\n1,Tea');
    expect(code).toBe(2);
    expect(err).toContain('"id", "name"');
    expect(err).toContain('--key id');
    expect(await stored()).toEqual({});
  });

  it('data without a header, and gives no advice that would lose a row', async () => {
    for (const text of ['tea,2.5\nsalt,0.9\n', 'price\ntea,2.5\nsalt,0.9\n']) {
      const { code, err } = await importing(text);
      expect({ code, err }).toEqual({
        code: 2,
        err: expect.stringMatching(/add a line of column names.*--key NAME\n$/),
      });
    }
  });

  it('an unfinished array, after it wrote the complete rows', async () => {
    const { code, err } = await importing(JSON.stringify(ROWS).slice(0, -9), '--errors', 'bad');
    expect(code).toBe(1);
    expect(err).toContain('line 1, item 2: The JSON ends here');
    expect(await stored()).toEqual({ a: [1] });
    expect(JSON.parse(readFileSync(join(directory, 'bad'), 'utf8'))).toMatchObject({ line: 1, item: 2 });
  });

  it('incomplete gzip data', async () => {
    const { code, err } = await importing(gzipSync(JSON.stringify(ROWS)).subarray(0, -9));
    expect(code).toBe(1);
    expect(err).toContain('in is incomplete');
  });

  it('a file with one invalid byte, however late, before the first write', async () => {
    const rows = Array.from({ length: 600 }, (_, at) => `k${at},${'é'.repeat(300)}\n`).join('');
    const { code, err } = await importing(Buffer.concat([Buffer.from(`key,value\n${rows}z,`), Buffer.of(0xe9)]));
    expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining('in: expected text in UTF-8') });
    expect(node.requests).toEqual([]);
  });

  it('an object whose list has an element per line, and imports none of the elements', async () => {
    const { code } = await importing('{"features":[{"id":1},\n{"id":2},\n{"id":3}]}\n', '--key', 'id');
    expect([code, await stored()]).toEqual([1, {}]);
  });

  it.each<[string, string | Uint8Array, string]>([
    ['an Excel workbook', 'PK\x03\x04\x14\0\0\0[Content_Types].xml\0xl/workbook.xml', 'Save a workbook as'],
    ['UTF-16 without a mark', utf16('key,value\na,1', ''), '--encoding utf-16le'],
    ['an HTML page', '\n<!DOCTYPE html><html>', 'neither JSON nor a CSV header'],
    ['text without columns', 'a: 1\nb: 2\n', 'begins with "a: 1"'],
    ['a comment above JSON', '// made by us\n[{"key":"a","value":1}]', 'The first line, "// made by us"'],
    ['lines that are quoted as a whole', '"key,value"\n"a,1"\n', 'Each line is one cell in quotes'],
    ['two columns for the value', 'key,value,value\n1,2,3', 'two columns "value"'],
    ['text in another encoding', iconv.encode('key,value\na,1\nb,Zoë', 'latin1'), '--encoding windows-1252'],
  ])('%s, and says what is wrong', async (_name, content, problem) => {
    const bytes = typeof content === 'string' ? Buffer.from(content, 'latin1') : content;
    for (const file of [bytes, gzipSync(bytes)]) {
      const { code, err } = await importing(file);
      expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining(problem) as string });
      expect(err.split('\n')).toHaveLength(2);
    }
    expect(await stored()).toEqual({});
  });

  it('an unknown encoding', async () => {
    expect(await importing('', '--encoding', 'klingon')).toMatchObject({ code: 2 });
  });
});
