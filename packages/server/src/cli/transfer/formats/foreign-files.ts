// Recognizes files that `meridian import` cannot read, such as spreadsheets and archives, and says how to convert them.

import { CommandFailure, EXIT } from '../../exit-codes.ts';
import { quoteForShell } from '../../output/printable.ts';
import { PIPE_TO_IMPORT } from '../import-command.ts';
import { INVALID_BYTE_MARKER } from './text-encoding.ts';

/** A file format that `import` does not support, because it is neither JSON nor CSV. */
interface UnsupportedFormat {
  /** Completes the sentence "The file is ...". */
  readonly what: string;
  /** `FILE` is replaced with the file's name. */
  readonly advice: string;
}

const AS_CSV = 'Save it as "CSV UTF-8" in its program, and import that file.';
const CONVERT = 'Convert it to CSV or newline-delimited JSON first.';
const unpackAdvice = (command: string): string => `Unpack it: ${command} ${PIPE_TO_IMPORT}`;

/** The first bytes of a file, and other bytes that occur near its start. Each character is one byte. */
type Signature = readonly [start: string, inside: string];

const BY_BYTES: readonly (readonly [Signature, UnsupportedFormat])[] = [
  [['PK\x03\x04', 'xl/'], { what: 'an Excel workbook', advice: AS_CSV }],
  [['PK\x03\x04', '[Content_Types].xml'], { what: 'an Excel workbook, or another Office file', advice: AS_CSV }],
  [['PK\x03\x04', 'application/vnd.oasis.opendocument'], { what: 'an OpenDocument file', advice: AS_CSV }],
  [['PK\x03\x04', '.iwa'], { what: 'an Apple Numbers file', advice: AS_CSV }],
  [['PK\x03\x04', ''], { what: 'a zip archive', advice: unpackAdvice('unzip -p FILE') }],
  [['\xd0\xcf\x11\xe0', ''], { what: 'an old Excel workbook (.xls), or another Office file', advice: AS_CSV }],
  [['%PDF-', ''], { what: 'a PDF', advice: 'Import the data that it was made from.' }],
  [['PAR1', '\0'], { what: 'a Parquet file', advice: CONVERT }],
  [['Obj\x01', ''], { what: 'an Avro file', advice: CONVERT }],
  [['ORC', '\0'], { what: 'an ORC file', advice: CONVERT }],
  [['ARROW1', '\0'], { what: 'an Arrow file', advice: CONVERT }],
  [
    ['SQLite format 3\0', ''],
    { what: 'an SQLite database', advice: 'Export a table: sqlite3 -csv -header FILE "select * from NAME"' },
  ],
  [
    ['PGDMP', '\0'],
    { what: 'a PostgreSQL dump', advice: 'Restore it, and export a table: copy NAME to stdout (format csv, header)' },
  ],
  [
    ['REDIS0', '\xfa'],
    { what: 'a Redis dump', advice: 'Load it into a Redis, and import from there: meridian import redis://HOST:6379' },
  ],
  [['BZh', '1AY&SY'], { what: 'compressed with bzip2', advice: unpackAdvice('bzcat FILE') }],
  [['\xfd7zXZ\0', ''], { what: 'compressed with xz', advice: unpackAdvice('xzcat FILE') }],
  [['\x04\x22\x4d\x18', ''], { what: 'compressed with lz4', advice: unpackAdvice('lz4cat FILE') }],
  [['7z\xbc\xaf', ''], { what: 'a 7-Zip archive', advice: unpackAdvice('7z x -so FILE') }],
  [['', '\0ustar'], { what: 'a tar archive', advice: unpackAdvice('tar -xOf FILE') }],
];

const BY_TEXT: readonly (readonly [RegExp, UnsupportedFormat])[] = [
  [
    /^<(!doctype html|html|head|body)\b/i,
    { what: 'an HTML page', advice: 'Was it downloaded from a wrong address, or from one that needs a login?' },
  ],
  [/^<\?xml.*<(\w+:)?Workbook\b/s, { what: 'an Excel workbook saved as XML', advice: AS_CSV }],
  [/^<(\?xml|!--|\w+[^<>]*>\s*<)/, { what: 'XML', advice: CONVERT }],
  [/^\{\\rtf/, { what: 'a text with formatting (RTF)', advice: 'Save it as plain text.' }],
  [
    /^(--.*\s+|\/\*.*?\*\/;?\s*)*(create (table|database|schema)|insert into|drop table|begin transaction|pragma \w+ ?=)\b/i,
    { what: 'an SQL script', advice: 'Run it in its database, and export the tables as CSV.' },
  ],
];

/** Rejects known binary formats, with advice on how to convert them. */
export function rejectUnsupportedBinary(head: Buffer, name: string): void {
  const bytes = head.toString('latin1');
  const match = BY_BYTES.find(([[start, inside]]) => bytes.startsWith(start) && bytes.includes(inside));
  if (match) throw rejection(name, match[1]);
}

/** Rejects unsupported text formats, and unknown binary files. */
export function rejectUnsupportedText(text: string, name: string): void {
  const trimmed = text.trimStart();
  const match = BY_TEXT.find(([beginning]) => beginning.test(trimmed));
  if (match) throw rejection(name, match[1]);
  if (isBinary(text.slice(0, 4_096))) throw rejection(name, { what: 'a binary file', advice: CONVERT });
}

/** A text file may have a few control characters. A binary file has many, and also zero bytes or undecodable bytes. */
function isBinary(text: string): boolean {
  const controls = text.match(/(?!\s)\p{Cc}/gu)?.length ?? 0;
  return controls > Math.max(4, text.length / 50) && (text.includes('\0') || text.includes(INVALID_BYTE_MARKER));
}

function rejection(name: string, { what, advice }: UnsupportedFormat): CommandFailure {
  const file = name === 'stdin' ? 'FILE' : quoteForShell(name);
  return new CommandFailure(EXIT.usage, `${name} is ${what}, not JSON or CSV. ${advice.replace('FILE', file)}`);
}
