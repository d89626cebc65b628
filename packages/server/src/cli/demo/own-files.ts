import { appendFileSync, existsSync, readdirSync, readFileSync, rmdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { orUndefined } from '@meridian/core/base/or-undefined';
import { SettingError } from '../../config/setting-error.ts';
import { keepOutOfGit } from '../setup/git-ignore.ts';
import type { Engine } from './settings.ts';

export const LOCK_FILE = 'demo.lock';
const LIST_FILE = 'demo.files';
const HEADING = '# The names that `meridian demo` uses here. It overwrites and deletes no other files.';
/**
 * Entries must be names directly in the data directory or in `tls`, so that an edited list cannot make
 * a reset delete files elsewhere. A trailing `*` matches an optional number.
 */
const ENTRY = /^(tls\/)?[a-z0-9][a-z0-9.-]*\*?$/;

/**
 * Tracks the files that demos have created in a data directory, which may also hold the user's files. Their names are
 * kept in a list file (`LIST_FILE`), and the demo overwrites or deletes no others.
 */
export class DemoFileRegistry {
  readonly #dataDir: string;
  /** The entries of the list file. */
  readonly #listedNames: Set<string>;
  /** All entries that belong to the demo, including those not yet written to the list file. */
  readonly #ownedNames: Set<string>;

  /**
   * Writes nothing. `inferred` are files that a demo of an earlier release created without listing them.
   * @throws SettingError if an unrelated file has the name of the list file
   */
  constructor(dataDir: string, inferred: readonly string[] = []) {
    const path = join(dataDir, LIST_FILE);
    const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n') : [HEADING];
    if (lines[0] !== HEADING) throw foreignFileError(path);
    this.#dataDir = dataDir;
    this.#listedNames = new Set(lines.filter((line) => ENTRY.test(line)));
    this.#ownedNames = new Set([...this.#listedNames, ...inferred]);
  }

  static hasListFile(dataDir: string): boolean {
    return existsSync(join(dataDir, LIST_FILE));
  }

  /**
   * Adds files to the list before the demo creates them, and keeps them out of git.
   * @throws SettingError, before writing anything, if one of the files exists and does not belong to the demo
   */
  register(names: readonly string[]): void {
    const [foreign] = names.filter((name) => !this.#ownedNames.has(name)).flatMap((name) => this.#pathsOf(name));
    if (foreign !== undefined) throw foreignFileError(foreign);
    for (const name of names) this.#ownedNames.add(name);
    const added = [...this.#ownedNames].filter((name) => !this.#listedNames.has(name));
    const lines = [...(DemoFileRegistry.hasListFile(this.#dataDir) ? [] : [HEADING]), ...added];
    appendFileSync(join(this.#dataDir, LIST_FILE), lines.map((line) => `${line}\n`).join(''));
    for (const name of added) this.#listedNames.add(name);
    const gitignoreItself = existsSync(join(this.#dataDir, '.gitignore')) ? [] : ['.gitignore'];
    const ignored = [...gitignoreItself, LIST_FILE, LOCK_FILE, ...this.#ownedNames];
    keepOutOfGit(
      this.#dataDir,
      ignored.map((name) => `/${name}`),
    );
  }

  /**
   * Deletes all the demo's files. The file `deletedLast` and then the list file go at the end, so that an interrupted
   * reset can be repeated.
   */
  deleteAll(deletedLast: string): void {
    const names = [...this.#ownedNames].sort(
      (one, other) => Number(one === deletedLast) - Number(other === deletedLast),
    );
    for (const path of names.flatMap((name) => this.#pathsOf(name))) rmSync(path, { recursive: true, force: true });
    // Remove the `tls` directory too, unless the user has files in it.
    if (names.some((name) => name.startsWith('tls/'))) orUndefined(() => rmdirSync(join(this.#dataDir, 'tls')));
    rmSync(join(this.#dataDir, LIST_FILE), { force: true });
  }

  /** The existing files that match an entry, including dangling symlinks. */
  #pathsOf(name: string): readonly string[] {
    const slash = name.indexOf('/');
    const [directory, base] = [join(this.#dataDir, name.slice(0, slash + 1)), name.slice(slash + 1)];
    const entries = orUndefined(() => readdirSync(directory)) ?? [];
    const stem = base.slice(0, -1);
    const isNumbered = (entry: string): boolean => entry.startsWith(stem) && /^-?\d*$/.test(entry.slice(stem.length));
    return entries
      .filter((entry) => (base.endsWith('*') ? isNumbered(entry) : entry === base))
      .map((entry) => join(directory, entry));
  }
}

export function foreignFileError(path: string): SettingError {
  return new SettingError(
    path,
    'does not belong to a demo, so nothing was deleted or overwritten; move it, or use another --data-dir',
  );
}

/** A node's log, its store, and the files that a repair or a first start leaves next to the store. */
export function filesOfNode(node: string, engine: Engine): readonly string[] {
  const storeSuffixes =
    engine === 'leveldb'
      ? ['', '-salvaging', '-salvaged', '-damaged*']
      : ['.postgres', '.postgres.log', '.postgres.partial-*'];
  return ['.log', '.pid', ...storeSuffixes].map((ending) => node + ending);
}
