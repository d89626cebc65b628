// What follows from the context of a client's write, besides which values the write replaces.

import { MeridianError } from '@meridian/core/base/errors';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { type Context, seenExpiryMs } from '@meridian/core/record/causality/context';
import type { Mutation } from '@meridian/core/record/mutation';
import type { RejectedOverlap } from '@meridian/core/record/write/unseen-writes';
import type { KeyOperation, PutValue } from '../service/key-values.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';

type Upgrade = Pick<NodeContext['upgrade'], 'isEnabled' | 'knowsNoStoreOlderThan'>;

/** The protocol version that introduced these rules. */
const CONTEXT_RULES_SINCE = 20;

/**
 * During an upgrade, a write must mean the same at the nodes of both releases. A new cluster has the rules from its first
 * write on, before its nodes have enabled their features.
 */
function areInForce(upgrade: Upgrade): boolean {
  return upgrade.isEnabled(CONTEXT_RULES_SINCE) || upgrade.knowsNoStoreOlderThan(CONTEXT_RULES_SINCE);
}

/**
 * Which writes since the client's read make this write of an eventual key fail. Unless the client has chosen, a context
 * is a condition. A create needs none, because it replaces nothing.
 */
export function rejectedOverlapFor(
  { context, rejectsOverlap }: KeyOperation,
  { kind }: Mutation<PutValue>,
  request: RequestOptions,
  upgrade: Upgrade,
): RejectedOverlap | undefined {
  const chosen = rejectsOverlap ?? request.rejectsOverlap;
  if (chosen !== undefined) return chosen || undefined;
  if (context === undefined || kind === 'create') return undefined;
  // An edit has no way to keep both writes.
  return kind === 'edit' || areInForce(upgrade) ? 'region' : undefined;
}

/**
 * A put stores the expiry that it is given. If it is given none, and the value that its client has read expires, either
 * guess does harm: a sold seat would expire with its hold, or a login would never end.
 * @throws INVALID_PARAMETER
 */
export function ensureExpiryIsStated(
  { ttlSeconds, expiresAtMs }: PutValue,
  context: Context,
  { defaultTtlSeconds }: Namespace,
  upgrade: Upgrade,
): void {
  if (ttlSeconds !== undefined || expiresAtMs !== undefined || defaultTtlSeconds !== null) return;
  const seenMs = seenExpiryMs(context);
  if (seenMs === undefined || !areInForce(upgrade)) return;
  // biome-ignore lint/style/noRestrictedGlobals: it only formats a given time
  const expiresAt = new Date(seenMs).toISOString();
  throw new MeridianError(
    'INVALID_PARAMETER',
    `The value that you read expires, so a put with its context must state the expiry. Nothing was written. To keep it, send "expiresAt": "${expiresAt}". To renew it, send a "ttl". To remove it, send "ttl": null.`,
    { reason: 'expiry-required', expiresAt },
  );
}
