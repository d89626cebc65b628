import type { ObjectType } from '@meridian/core/record/values/object-types';
import type { Draft, FieldStep, Step } from './draft.ts';
import type { Fields, Json } from './values.ts';

/**
 * The steps that a Redis transaction writes: its net effect. Nothing before its last put or delete is written, and a put takes the last
 * TTL as its own.
 */
export function netSteps({
  steps,
  before,
  winner,
  nowMs,
  defaultEndMs,
  isLww,
  isDeleteRequested,
}: Draft): readonly Step[] {
  const isDeleted = isDeleteRequested || steps.some((step) => step.kind === 'touch' && step.endMs <= nowMs);
  const deletion: Step[] = before.length > 0 || (isLww && isDeleted) ? [{ kind: 'delete', context: 'read' }] : [];
  if (!winner) return deletion;
  const from = steps.findLastIndex(
    (step) => step.kind === 'put' || step.kind === 'delete' || (step.kind === 'touch' && step.endMs <= nowMs),
  );
  const [first, later] = [steps[from], steps.slice(from + 1)];
  const increments = later.filter(({ kind }) => kind === 'increment');
  if (first?.kind === 'put') return [{ ...first, endMs: winner.endMs }, ...increments];
  const { value, endMs } = winner;
  const untouchedEndMs = (first ? undefined : before[0]?.endMs) ?? defaultEndMs;
  return [
    ...(first ? deletion : []),
    ...('fields' in value
      ? netFieldSteps(
          later.filter((step) => 'patch' in step),
          value.type,
          value.fields,
        )
      : increments),
    ...(endMs === untouchedEndMs ? [] : [{ kind: 'touch', endMs } as const]),
  ];
}

function netFieldSteps(steps: readonly FieldStep[], type: ObjectType, result: Fields): readonly FieldStep[] {
  const [sets, counts, removals]: [Record<string, Json>, Record<string, Json>, Record<string, Json>] = [{}, {}, {}];
  for (const name of new Set(steps.flatMap(({ patch }) => Object.keys(patch)))) {
    const own = steps.filter(({ patch }) => name in patch);
    const setAt = own.findLastIndex(({ kind }) => kind === 'merge');
    const later = own.slice(setAt + 1);
    if (!(name in result)) removals[name] = null;
    else if (setAt >= 0) sets[name] = own[setAt]!.patch[name] ?? '0';
    if (later.length > 0) counts[name] = later.reduce((sum, { patch }) => sum + Number(patch[name]), 0);
  }
  const all: readonly FieldStep[] = [
    { kind: 'merge', type, patch: sets, creates: true },
    { kind: 'count', type, patch: counts, creates: true },
    { kind: 'merge', type, patch: removals, creates: false },
  ];
  return all.filter(({ patch }) => Object.keys(patch).length > 0);
}
