// Tells the operator what a restore of keys could not repair.

import { isUtf8 } from 'node:buffer';
import type { FileHandle } from 'node:fs/promises';
import { plural } from '@meridian/client/reports/figures';
import { jsonTextOf } from '../../restore/contract/live-key.ts';
import type { Uncertainty } from '../../restore/plan/state-at-time.ts';
import type { UnrepairedKey } from '../../restore/write/unrepaired-keys.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { KeyTally } from '../output/key-tally.ts';
import { printNotice } from '../output/print.ts';

const REASON_TEXTS: Readonly<Record<UnrepairedKey['reason'], (keys: string, names: string) => string>> = {
  differs: (keys, names) =>
    `${keys} kept a value that differs from the backup's: ${names}. Repair each by hand, or overwrite existing values with --replace.`,
  uncertain: (keys, names) =>
    `${keys} changed between the restore points before and after --at, so the state at --at is unknown. Only the earlier one was used: ${names}.`,
};

export const GAP_TEXTS: Readonly<Record<NonNullable<Uncertainty['gap']>, string>> = {
  'not-reached': 'The backup has no restore point after --at yet, so it may lack the last changes of any key.',
  forgotten:
    'The next restore point is long after --at, so keys that were created before --at and deleted afterwards may be missing.',
};

/**
 * Prints what is not repaired, and writes a line of JSON per key to `report`.
 * @throws CommandFailure unless all is repaired
 */
export async function ensureRepaired(
  keys: AsyncIterable<UnrepairedKey>,
  gap: Uncertainty['gap'],
  report: FileHandle | undefined,
  flags: { readonly json?: boolean },
  { stderr }: Dependencies,
): Promise<void> {
  const found = new Map<UnrepairedKey['reason'], KeyTally>();
  for await (const { key, reason, backedUp, live } of keys) {
    found.getOrInsertComputed(reason, () => new KeyTally()).add(key);
    await report?.appendFile(`${jsonTextOf({ key, reason, backup: backedUp.map(asListed), live })}\n`);
  }
  // Values may be secrets, so a message has only names.
  for (const [reason, { count, names, text }] of found) {
    const note = REASON_TEXTS[reason](plural(count, 'key'), text);
    await printNotice(stderr, note, flags, { note, reason, count, keys: names });
  }
  if (gap) await printNotice(stderr, GAP_TEXTS[gap], flags, { note: GAP_TEXTS[gap], reason: gap });
  if (found.size === 0 && !gap) return;
  const advice = found.size > 0 && !report ? ' --report FILE lists the named keys with their values.' : '';
  throw new CommandFailure(EXIT.failed, `The restore has ended, but some keys may not be repaired.${advice}`);
}

/** The form of a value in a listing. JSON keeps all its digits. */
function asListed({ body, contentType, expiresAtMs }: UnrepairedKey['backedUp'][number]): object {
  const bytes = Buffer.from(body ?? []);
  if (!isUtf8(bytes)) return { value: bytes.toString('base64'), encoding: 'base64', contentType, expiresAtMs };
  if (contentType !== 'application/json') return { value: bytes.toString(), contentType, expiresAtMs };
  const keepDigits = (_name: string, value: unknown, { source = '' }: { readonly source?: string } = {}): unknown =>
    typeof value === 'number' ? JSON.rawJSON(source) : value;
  return { value: JSON.parse(bytes.toString(), keepDigits), expiresAtMs };
}
