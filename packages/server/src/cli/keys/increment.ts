// Implements `meridian increment`.

import { jsonText } from '@meridian/client/arguments/json-text';
import { parseExact } from '@meridian/client/exact-json';
import { SettingError } from '../../config/setting-error.ts';
import { type ClientFlags, withClient } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { parseExactObject } from '../input/json-object.ts';
import { parseTtlFlag } from '../input/ttl.ts';
import { printLine } from '../output/print.ts';
import { type ConditionFlags, parseConditionFlags } from './condition-flags.ts';
import { printReceipt } from './receipt.ts';

interface IncrementFlags extends ClientFlags, ConditionFlags {
  readonly min?: string;
  readonly max?: string;
  readonly ttl?: string;
}

export async function increment(
  key: string,
  by: string,
  flags: IncrementFlags,
  dependencies: Dependencies,
): Promise<void> {
  const options = {
    ...parseConditionFlags(flags),
    ...parseTtlFlag(flags),
    min: flags.min === undefined ? undefined : parseBound('--min', flags.min),
    max: flags.max === undefined ? undefined : parseBound('--max', flags.max),
  };
  const step = parseStep(by);
  const { value, receipt } = await withClient(
    flags,
    dependencies,
    // The client also accepts the exact numbers from `parseExact`, and objects containing them, which its types cannot express.
    async (client, receipts) => ({ value: await client.increment(key, step as number, options), receipt: receipts[0] }),
    parseExact,
  );
  await printLine(dependencies.stdout, jsonText(flags.json ? { key, value, receipt } : value));
  await printReceipt(receipt, flags, dependencies);
}

/** Parses the increment: a number, or an object with a number per field. Precision is preserved. */
function parseStep(text: string): unknown {
  const [, sign, whole, fraction = ''] = /^([+-]?)(?=\.?\d)(\d*)(\.\d+)?$/.exec(text) ?? [];
  const step =
    whole === undefined ? parseExactObject(text) : parseExact(`${sign === '-' ? '-' : ''}${BigInt(whole)}${fraction}`);
  if (step !== undefined) return step;
  throw new SettingError(
    'BY',
    `expected a number such as 5, -1 or 0.25, or fields such as '{"items":{"tea":2}}', found '${text}'`,
  );
}

function parseBound(flag: string, text: string): number {
  if (!/^[+-]?\d+$/.test(text))
    throw new SettingError(flag, `expected a whole number such as 5 or -1, found '${text}'`);
  const bound = Number(text);
  if (Number.isFinite(bound) && BigInt(bound) === BigInt(text)) return bound;
  throw new SettingError(flag, `'${text}' has too many digits, and would be rounded; use at most 15 digits`);
}
