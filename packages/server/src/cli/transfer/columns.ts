// Decides which columns of a file hold the key, the value and the expiry, for `meridian import`.

import { namesText } from '@meridian/client/reports/figures';
import { quoteForShell } from '../output/printable.ts';

type Fields = Readonly<Record<string, unknown>>;

/** Which table columns, or JSON object fields, hold a row's key, value and expiry. */
export interface Columns {
  /** The key joins these, in order. */
  readonly keys: readonly string[];
  /** `undefined` if the value is an object of all other columns. */
  readonly value: string | undefined;
  readonly ttl?: string | undefined;
  readonly expiresAt?: string | undefined;
  /** Set if a dropped column seems to change the meaning of the value. */
  readonly warning?: string;
}

export interface ColumnFlags {
  readonly key?: readonly string[];
  readonly value?: string;
}

/** With `--value all`, the value is an object of all other columns. */
export const ALL = 'all';
export const KEY_PART_SEPARATOR = '/';

/**
 * Uses the columns named by flags, else `key`, `value`, `ttl` and `expiresAt`. Case is ignored. If there is no `value`
 * column, or with `--value all`, the value is an object of all other columns.
 */
export function resolveColumns(names: readonly string[], flags: ColumnFlags): Columns | { readonly problem: string } {
  const keys = findKeyColumns(names, flags);
  if ('problem' in keys) return keys;
  if (flags.value === ALL) return { keys, value: undefined };
  const otherColumns = names.filter((name) => !keys.includes(name));
  const value = findColumn(otherColumns, flags.value ?? 'value');
  const ttl = findColumn(otherColumns, 'ttl');
  // Without a `value` column, `expiresAt` may be ordinary data rather than the key's expiry.
  const expiresAt = value?.toLowerCase() === 'value' ? findColumn(otherColumns, 'expiresAt') : undefined;
  if (flags.value !== undefined) {
    if (value !== undefined) {
      const dropped = otherColumns.filter((name) => ![value, ttl, expiresAt].includes(name));
      return { keys, value, ttl: ttl === value ? undefined : ttl, expiresAt, ...warningAbout(dropped) };
    }
    return {
      problem: `There is no column ${formatQuotedNames([flags.value])}. Give --value one of the columns other than the key: ${formatQuotedNames(otherColumns)}.`,
    };
  }
  if (value === undefined) return { keys, value };
  const unusedColumns = otherColumns.filter((name) => name !== value && name !== ttl && name !== expiresAt);
  if (unusedColumns.length === 0) return { keys, value, ttl, expiresAt };
  return {
    problem: `The columns ${formatQuotedNames(unusedColumns)} would be lost. Choose what to store: --value ${quoteForShell(value)} for that column only, or --value ${ALL} for an object of all columns but the key.`,
  };
}

export function findKeyColumns(
  names: readonly string[],
  { key: wanted = ['key'] }: ColumnFlags,
): readonly string[] | { readonly problem: string } {
  const keys = wanted.map((name) => findColumn(names, name));
  if (keys.every((name) => name !== undefined)) return keys;
  const missing = wanted.filter((_, at) => keys[at] === undefined);
  // The message suggests the first column as the key, unless a name is a number. The first line may then be data
  // instead of a header, and following the suggestion would lose that row.
  const example = names.some((name) => /^-?\d+([.,]\d+)?$/.test(name)) ? undefined : names[0];
  return {
    problem: `There is no column ${formatQuotedNames(missing)}. The columns are ${formatQuotedNames(names)}. Name the column that holds the keys, for example --key ${quoteForShell(example ?? 'NAME')}`,
  };
}

/** The key of a JSON object. */
export function keyOfFields(fields: Fields, keys: readonly string[]): string | { readonly problem: string } {
  const parts: string[] = [];
  for (const name of keys) {
    const part = fields[name];
    const text = typeof part === 'string' ? part : JSON.stringify(part);
    if (typeof part !== 'string' && !/^-?\d/.test(text))
      return { problem: `The key in "${name}" must be a string or a number.` };
    parts.push(text);
  }
  return parts.join(KEY_PART_SEPARATOR);
}

/** Whether an object value has this column. It keeps the parts of a joined key, which may contain the separator. */
export function isInObjectValue(name: string, keys: readonly string[]): boolean {
  return keys.length > 1 || name !== keys[0];
}

/** The object value of a JSON object. */
export function valueFields(fields: Fields, keys: readonly string[]): Fields {
  return Object.fromEntries(Object.entries(fields).filter(([name]) => isInObjectValue(name, keys)));
}

function warningAbout(droppedColumns: readonly string[]): Pick<Columns, 'warning'> {
  const telling = droppedColumns.filter((name) =>
    /expir|(?<![a-z])(?:ttl|exp)(?![a-z])|base64|encod/i.test(name.replaceAll(/(?<=[a-z])(?=[A-Z])/g, '_')),
  );
  if (telling.length === 0) return {};
  return {
    warning: `--value drops ${formatQuotedNames(telling)}, so values may never expire, or stay encoded. An import reads expiries from "ttl" and "expiresAt", and Cloudflare KV's format without --value.`,
  };
}

/** Ignores case, unless a name matches exactly. */
export function findColumn(names: readonly string[], wantedName: string): string | undefined {
  return names.includes(wantedName)
    ? wantedName
    : names.find((name) => name.toLowerCase() === wantedName.toLowerCase());
}

const NAMES_SHOWN_MAX = 8;

/** Lists names for a message, such as `"a", "b" and 3 more`. */
export function formatQuotedNames(names: readonly string[]): string {
  const texts = names.map((name) => JSON.stringify(name));
  return namesText(texts, NAMES_SHOWN_MAX);
}
