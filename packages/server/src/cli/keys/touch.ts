// Implements `meridian touch`: changes a key's TTL.

import { type ClientFlags, withClient } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { parseTtlFlag } from '../input/ttl.ts';
import { type ConditionFlags, parseConditionFlags } from './condition-flags.ts';
import { printUpdateResult } from './print-written.ts';

interface TouchFlags extends ClientFlags, ConditionFlags {
  readonly ttl?: string;
  readonly forever?: boolean;
}

export async function touch(key: string, flags: TouchFlags, dependencies: Dependencies): Promise<void> {
  if ((flags.ttl === undefined) === (flags.forever === undefined))
    throw new CommandFailure(EXIT.usage, 'Say how long the value lives: --ttl 1h, or --forever.');
  const { ttlSeconds = null } = parseTtlFlag(flags);
  const written = await withClient(flags, dependencies, (client) =>
    client.touch(key, ttlSeconds, parseConditionFlags(flags)),
  );
  if (!written)
    throw new CommandFailure(EXIT.notFound, `Not found: ${JSON.stringify(key)}.`, { code: 'KEY_NOT_FOUND' });
  const { expiresAt } = written;
  await printUpdateResult(
    key,
    written,
    expiresAt === null ? 'never expires' : `expires ${expiresAt}`,
    flags,
    dependencies,
  );
}
