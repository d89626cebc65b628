// Decides which columns of a file hold the key, the value and the expiry, for `meridian import`.

import { namesText } from '@meridian/client/reports/figures';
import { quoteForShell } from '../output/printable.ts';

/** Which table columns, or JSON object fields, hold a row's key, value and expiry. */
export interface Columns {
  readonly key: string;
  /** `undefined` if the value is an object of all other columns. */
  readonly value: string | undefined;
  readonly ttl?: string | undefined;
  readonly expiresAt?: string | undefined;
  /** Set if a dropped column seems to change the meaning of the value. */
  readonly warning?: string;
}

export interface ColumnFlags {
  readonly key?: string;
  readonly value?: string;
}

/** With `--value all`, the value is an object of all other columns. */
const ALL = 'all';

/**
 * Uses the columns named by flags, else `key`, `value`, `ttl` and `expiresAt`. Case is ignored. If there is no `value`
 * column, or with `--value all`, the value is an object of all other columns.
 */
export function resolveColumns(names: readonly string[], flags: ColumnFlags): Columns | { readonly problem: string } {
  const key = find(names, flags.key ?? 'key');
  if (key === undefined) {
    const missingColumnText = `There is no column ${formatQuotedNames([flags.key ?? 'key'])}. The columns are ${formatQuotedNames(names)}.`;
    // The message suggests the first column as the key, unless a name is a number. The first line may then be data
    // instead of a header, and following the suggestion would lose that row.
    const example = names.some((name) => /^-?\d+([.,]\d+)?$/.test(name)) ? undefined : names[0];
    return {
      problem: `${missingColumnText} Name the column that holds the keys, for example --key ${quoteForShell(example ?? 'NAME')}`,
    };
  }
  const otherColumns = names.filter((name) => name !== key);
  const value = find(otherColumns, flags.value ?? 'value');
  const ttl = find(otherColumns, 'ttl');
  // Without a `value` column, `expiresAt` may be ordinary data rather than the key's expiry.
  const expiresAt = value?.toLowerCase() === 'value' ? find(otherColumns, 'expiresAt') : undefined;
  if (flags.value !== undefined) {
    if (value !== undefined) {
      const dropped = otherColumns.filter((name) => ![value, ttl, expiresAt].includes(name));
      return { key, value, ttl: ttl === value ? undefined : ttl, expiresAt, ...warningAbout(dropped) };
    }
    return flags.value === ALL
      ? { key, value: undefined }
      : {
          problem: `There is no column ${formatQuotedNames([flags.value])}. Give --value one of the columns other than the key: ${formatQuotedNames(otherColumns)}.`,
        };
  }
  if (value === undefined) return { key, value };
  const unusedColumns = otherColumns.filter((name) => name !== value && name !== ttl && name !== expiresAt);
  if (unusedColumns.length === 0) return { key, value, ttl, expiresAt };
  return {
    problem: `The columns ${formatQuotedNames(unusedColumns)} would be lost. Choose what to store: --value ${quoteForShell(value)} for that column only, or --value ${ALL} for an object of all columns but the key.`,
  };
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

function find(names: readonly string[], wantedName: string): string | undefined {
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
