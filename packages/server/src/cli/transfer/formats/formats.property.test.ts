import * as fc from 'fast-check';
import iconv from 'iconv-lite';
import { describe, expect, it } from 'vitest';
import { parseCsvRecords } from './csv-records.ts';
import { readFileText } from './file-text.ts';
import { splitJsonValues } from './json-texts.ts';

async function gather<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const gathered: Item[] = [];
  for await (const item of items) gathered.push(item);
  return gathered;
}

function* cut<Whole extends string | Uint8Array>(whole: Whole, size: number): Generator<Whole> {
  for (let at = 0; at < whole.length; at += size) yield whole.slice(at, at + size) as Whole;
}

async function* streamed<Piece>(pieces: Iterable<Piece>): AsyncGenerator<Piece> {
  yield* pieces;
}

const sizes = fc.integer({ min: 1, max: 9 });
const lineEnds = fc.constantFrom('\n', '\r\n', '\r');

describe('for any content, split into pieces at any place,', () => {
  it('a JSON array is split into the texts of its elements', async () => {
    const space = fc.constantFrom('', ' ', '\n  ', '\r\n\t');
    await fc.assert(
      fc.property(fc.array(fc.json()), space, sizes, async (elements, blank, size) => {
        const text = `[${elements.map((element) => blank + element + blank).join(',')}]${blank}`;
        const found = await gather(splitJsonValues(streamed(cut(text, size))));
        expect(found.map((one) => one.text?.trim())).toEqual(elements.map((element) => element.trim()));
        expect(found.some(({ isCutOff }) => isCutOff)).toBe(false);
      }),
    );
  });

  it('an incomplete JSON array is reported', async () => {
    await fc.assert(
      fc.property(fc.array(fc.json(), { minLength: 1 }), fc.nat(), async (elements, at) => {
        const text = `[${elements.join(',')}]`;
        const found = await gather(splitJsonValues(streamed([text.slice(0, 1 + (at % (text.length - 1)))])));
        expect(found.map(({ isCutOff }) => isCutOff)).toEqual([...found.slice(1).map(() => false), true]);
      }),
    );
  });

  it('CSV gives the cells that were written', async () => {
    const cell = fc.string({ unit: fc.constantFrom('a', 'é', ' ', '"', ',', ';', '\t', '|', '\n', '\r\n') });
    const rows = fc.array(fc.array(cell, { minLength: 2, maxLength: 4 }), { minLength: 1 });
    const separators = fc.constantFrom(',', ';', '\t', '|');
    await fc.assert(
      fc.property(rows, separators, lineEnds, sizes, async (cells, separator, end, size) => {
        const text = cells.map((row) => row.map(quoted).join(separator) + end).join('');
        const found = await gather(parseCsvRecords(cut(text, size), { separator, isPadded: false }));
        expect(found.map((record) => record.cells)).toEqual(cells);
        const lineOf = (at: number) => 1 + at + cells.slice(0, at).flat().join('').replaceAll(/[^\n]/g, '').length;
        expect(found.map(({ line }) => line)).toEqual(cells.map((_, at) => lineOf(at)));
      }),
    );
  });

  it('text is decoded by its byte order mark, or else by the named encoding', async () => {
    const encodings = ['utf-8', 'utf-16le', 'utf-16be', 'utf-32le', 'windows-1252', 'cp850', 'macintosh', 'shift_jis'];
    await fc.assert(
      fc.property(fc.constantFrom(...encodings), sizes, async (encoding, size) => {
        const text = `key,value\r\n${encoding === 'shift_jis' ? '東京,ソ表' : 'Zoë,£äß'}`;
        const bytes = iconv.encode(text, encoding, { addBOM: /^utf/.test(encoding) });
        const pieces = await gather(
          readFileText(
            { name: 'in', read: () => streamed(cut(bytes, size)) },
            /^utf-(8|16)/.test(encoding) ? 'cp850' : encoding,
          ),
        );
        expect(pieces.join('')).toBe(text);
      }),
    );
  });
});

function quoted(cell: string): string {
  return /["\r\n,;\t|]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell;
}
