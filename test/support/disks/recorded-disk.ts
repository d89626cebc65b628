import {
  closeSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  statSync,
  utimesSync,
  writeSync,
} from 'node:fs';
import { basename, dirname, join, relative, sep } from 'node:path';
import { type Entry, RecordedDirectory, RecordedFile, type Survivors } from './recorded-files.ts';
import type { SystemCall } from './system-calls.ts';

/** Where a path leads to. */
interface Place {
  /** `undefined` if it is not recorded. */
  readonly folder: RecordedDirectory | undefined;
  readonly name: string;
  readonly entry: Entry | undefined;
}

interface OpenFile {
  readonly entry: Entry;
  /** Whether each write is synced. */
  readonly isSynced: boolean;
  position: number;
}

/** What a directory holds while programs use it, and what a power loss leaves of that. */
export class RecordedDisk {
  readonly path: string;
  /** Its only entry is the directory. */
  readonly #top = new RecordedDirectory();
  readonly #open = new Map<number, OpenFile>();
  #calls = 0;
  #callsBefore = 0;

  /** Begins with what is in the directory, as if all of it was synced. */
  constructor(path: string) {
    this.path = path;
    this.#top.load(basename(path), loaded(path));
  }

  /** How many calls it took. */
  get calls(): number {
    return this.#calls;
  }

  /** The next calls are those of another process. */
  beginProcess(): void {
    this.#open.clear();
    this.#callsBefore = this.#calls;
  }

  take(call: SystemCall): void {
    const { name, args, result, begunAfter } = call;
    const at = this.#calls++;
    const [path = '', target = ''] = args.filter((arg) => Buffer.isBuffer(arg)).map(String);
    const open = this.#open.get(Number(args[0]));
    if (/^open/.test(name)) this.#openFile(at, path, args.join(), result);
    else if (/^mkdir/.test(name)) this.#name(at, path, new RecordedDirectory());
    else if (/^(unlink|rmdir)/.test(name)) this.#name(at, path, undefined);
    else if (/^rename/.test(name)) {
      this.#name(at, target, this.#find(path).entry);
      this.#name(at, path, undefined);
    } else if (!open) return;
    else if (name === 'close') this.#open.delete(Number(args[0]));
    else if (name === 'lseek') open.position = result;
    else if (/sync$/.test(name)) open.entry.sync(this.#callsBefore + begunAfter);
    else if (open.entry instanceof RecordedFile) change(at, open, open.entry, call);
  }

  #openFile(at: number, path: string, flags: string, descriptor: number): void {
    const known = this.#find(path).entry;
    if (!known && !flags.includes('O_CREAT')) return;
    const entry = known ?? new RecordedFile();
    if (!known) this.#name(at, path, entry);
    else if (flags.includes('O_TRUNC') && entry instanceof RecordedFile) entry.truncate(at, 0);
    this.#open.set(descriptor, { entry, isSynced: /O_D?SYNC/.test(flags), position: 0 });
  }

  #name(at: number, path: string, entry: Entry | undefined): void {
    const { folder: directory, name } = this.#find(path);
    directory?.change(at, name, entry);
  }

  #find(path: string): Place {
    const [, descriptor, below] = /^\/proc\/self\/fd\/(\d+)\/?(.*)$/.exec(path) ?? [];
    let directory = descriptor === undefined ? this.#top : this.#open.get(Number(descriptor))?.entry;
    if (below === '') return { folder: undefined, name: '', entry: directory };
    const names = (below ?? relative(dirname(this.path), path)).split(sep);
    const name = names.pop() as string;
    for (const each of names)
      directory = directory instanceof RecordedDirectory ? directory.names.get(each) : undefined;
    return directory instanceof RecordedDirectory
      ? { folder: directory, name, entry: directory.names.get(name) }
      : { folder: undefined, name, entry: undefined };
  }

  /** Writes what a power loss leaves to a new directory. */
  afterLoss(path: string, survivors: Survivors): void {
    for (const root of this.#top.names.values()) write(path, root, survivors, 0);
  }
}

function change(at: number, open: OpenFile, file: RecordedFile, { name, args, result }: SystemCall): void {
  if (name === 'ftruncate') {
    file.truncate(at, Number(args[1]));
    return;
  }
  if (!/^p?write/.test(name)) throw new Error(`it is not known what ${name} does to a file`);
  const bytes = Buffer.concat(args.filter((arg) => Buffer.isBuffer(arg))).subarray(0, result);
  const hasOffset = name.startsWith('p');
  file.write(at, hasOffset ? Number(args.at(-1)) : open.position, bytes, open.isSynced);
  if (!hasOffset) open.position += result;
}

function loaded(path: string): RecordedDirectory {
  const directory = new RecordedDirectory();
  for (const entry of readdirSync(path, { withFileTypes: true })) {
    const below = join(path, entry.name);
    directory.load(
      entry.name,
      entry.isDirectory() ? loaded(below) : new RecordedFile(readFileSync(below), statSync(below).mtime),
    );
  }
  return directory;
}

/** `journaledUpTo`: that of the directory in which the entry is. */
function write(path: string, entry: Entry, survivors: Survivors, journaledUpTo: number): void {
  if (entry instanceof RecordedFile) {
    writeSparse(path, entry.afterLoss(journaledUpTo, survivors));
    if (entry.modified) utimesSync(path, entry.modified, entry.modified);
    return;
  }
  mkdirSync(path);
  const upTo = survivors.journaledUpTo();
  for (const [name, below] of entry.afterLoss(upTo)) write(join(path, name), below, survivors, upTo);
}

const ZEROS = Buffer.alloc(64 * 1024);

/** Leaves out zeros: stores of earlier releases have large files with little in them. */
function writeSparse(path: string, contents: Buffer): void {
  const file = openSync(path, 'w');
  ftruncateSync(file, contents.length);
  for (let at = 0; at < contents.length; at += ZEROS.length) {
    const piece = contents.subarray(at, at + ZEROS.length);
    if (!piece.equals(ZEROS.subarray(0, piece.length))) writeSync(file, piece, 0, piece.length, at);
  }
  closeSync(file);
}
