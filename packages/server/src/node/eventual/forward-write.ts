import type { RecordKey } from '@meridian/core/ids';
import {
  type EditedWriteResult,
  editedWriteResult,
  sentTotals,
  WRITE,
  type WriteCall,
} from '@meridian/core/wire/calls';
import { editEntries, editOf } from '@meridian/core/wire/edit-entries';
import { EXTRA, type Extras, extraOf, sentEdit } from '@meridian/core/wire/extra-fields';
import type { Request } from '@meridian/core/wire/messages';
import { checkPacked } from '@meridian/core/wire/packed-value';
import {
  contextEntries,
  contextOf,
  totalsEntries,
  totalsOf,
  vectorEntries,
  vectorOf,
} from '@meridian/core/wire/vector-entries';
import type { NodeContext } from '../context.ts';
import type { Level, RequestOptions } from '../service/request.ts';
import type { LocalWrite } from '../store/local-store.ts';
import { forwardWrite } from './forward.ts';
import type { WriteOutcome } from './outcomes.ts';

/** Lets the nearest node whose store is a replica of the key make the write. @throws as `forwardWrite` */
export async function writeElsewhere(
  context: NodeContext,
  key: RecordKey,
  input: LocalWrite,
  options: RequestOptions,
): Promise<WriteOutcome> {
  const call: WriteCall = [
    WRITE,
    key,
    input.body,
    input.contentType,
    input.ttlMs,
    input.context ? contextEntries(input.context) : null,
    vectorEntries(input.session),
    options.level,
    input.onlyIfAbsent ? 1 : 0,
  ];
  const extras: Extras = [
    ...(input.edit ? [[EXTRA.edit, editEntries(input.edit)] as const] : []),
    ...(input.context?.totals ? [[EXTRA.totals, totalsEntries(input.context.totals)] as const] : []),
  ];
  const { result, hop } = await forwardWrite(context, key, call, editedWriteResult, options, extras);
  const [store, sequence, known, timeMs, expiresAtMs, existed, asked, answered, rounds, seen, counted] = result;
  const [counter, totals] = counted ?? [null, null];
  return {
    served: { store, node: hop.node, region: hop.region, asked, answered, hops: [hop], rounds: rounds + 1 },
    sequence,
    context: totals ? { ...contextOf(known), totals: totalsOf(totals) } : contextOf(known),
    counter: counter ?? undefined,
    seen: vectorOf(seen),
    timeMs,
    expiresAtMs,
    existed,
  };
}

/** What another node has sent with `writeElsewhere`. */
export function forwardedWrite(
  request: Request,
  call: WriteCall,
): { readonly input: LocalWrite; readonly level: Level } {
  const [, , body, contentType, ttlMs, context, session, level, conditions] = call;
  checkPacked({ body, contentType });
  const edit = extraOf(request, EXTRA.edit, sentEdit);
  const totals = extraOf(request, EXTRA.totals, sentTotals);
  const input = {
    body,
    contentType,
    ttlMs,
    context: context ? { ...contextOf(context), totals: totals && totalsOf(totals) } : undefined,
    session: vectorOf(session),
    onlyIfAbsent: conditions === 1,
    edit: edit && editOf(edit),
  };
  return { input, level: level as Level };
}

export function resultOf(outcome: WriteOutcome): EditedWriteResult {
  const { sequence, timeMs, expiresAtMs, existed } = outcome;
  const { store, asked, answered, rounds } = outcome.served;
  const [known, seen] = [contextEntries(outcome.context), vectorEntries(outcome.seen)];
  const result = [store, sequence, known, timeMs, expiresAtMs, existed, asked, answered, rounds, seen] as const;
  const { totals } = outcome.context;
  // Nodes of earlier versions know no counters, and never get this.
  if (outcome.counter === undefined && !totals) return result;
  return [...result, [outcome.counter ?? null, totals ? totalsEntries(totals) : null]];
}
