// Implements `meridian merge`: updates fields of a JSON value.

import { MeridianRequestError } from '@meridian/client/api/errors';
import { type ClientFlags, withClient } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { parseExactObject } from '../input/json-object.ts';
import { parseTtlFlag } from '../input/ttl.ts';
import { type ConditionFlags, parseConditionFlags } from './condition-flags.ts';
import { printUpdateResult } from './print-written.ts';

interface MergeFlags extends ClientFlags, ConditionFlags {
  readonly create?: boolean;
  readonly ttl?: string;
}

export async function merge(key: string, json: string, flags: MergeFlags, dependencies: Dependencies): Promise<void> {
  const fields = parseExactObject(json);
  if (!fields)
    throw new CommandFailure(EXIT.usage, `Give the fields to change as a JSON object, such as '{"paid":true}'.`);
  const options = { ...parseConditionFlags(flags), ...parseTtlFlag(flags), create: flags.create };
  const written = await withClient(flags, dependencies, (client) => client.merge(key, fields, options)).catch(
    withAdvice,
  );
  await printUpdateResult(key, written, written.isNew ? 'created' : 'changed', flags, dependencies);
}

function withAdvice(error: unknown): never {
  if (!(error instanceof MeridianRequestError) || error.code !== 'KEY_NOT_FOUND') throw error;
  throw new MeridianRequestError(
    error.status,
    error.code,
    `${error.detail} To create it, add --create.`,
    error.figures,
  );
}
