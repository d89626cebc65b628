// Lets the user resolve a conflict between a key's siblings (concurrent values), by keeping one or combining them.
// The first sibling is the *winner*, which a read returns as the key's value.

import type { Entry, SiblingSeen } from '@meridian/client/api/types';
import { fieldsText, momentText } from '@meridian/client/reports/figures';
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import { type Combination, suggestCombination } from './combine.ts';
import { Value, ValueMetadata } from './value.tsx';
import { SHOWN_LENGTH_MAX, type ShownValue, toShownValue } from './value-text.ts';

interface SiblingsProps {
  readonly siblings: readonly SiblingSeen[];
  /** The paths of the fields that concurrent partial updates set to different values, if any. */
  readonly conflicts: Entry['conflicts'];
  readonly onKeep: ((kept: SiblingSeen) => void) | undefined;
  readonly onCombine: ((combination: Combination) => void) | undefined;
}

/** Shows concurrent values side by side, and highlights the lines that they do not all share. */
export function Siblings({ siblings, conflicts, onKeep, onCombine }: SiblingsProps): VNode {
  const shown = siblings.map(toShownValue);
  const combination = useMemo(() => suggestCombination(siblings), [siblings]);
  const lines = shown.map(({ text }) => new Set(text.slice(0, SHOWN_LENGTH_MAX).split('\n').map(withoutComma)));
  return (
    <>
      <p class="warning">
        {siblings.length} values were written concurrently. Applications get the winner as the value, and all of them as
        siblings.
      </p>
      {conflicts && (
        <p class="conflicts">
          They conflict in {fieldsText(conflicts)}. Each value below is the complete object, and includes all changes
          that did not conflict.
        </p>
      )}
      <div class="siblings">
        {siblings.map((sibling, at) => (
          <section key={at}>
            <h3>{at === 0 ? <span class="badge good">Winner</span> : <span class="badge">Other value</span>}</h3>
            <ValueMetadata seen={sibling} shown={shown[at] as ShownValue} />
            <Value
              shown={shown[at] as ShownValue}
              isHighlighted={(line) => !lines.every((others) => others.has(withoutComma(line)))}
            />
            {sibling.expiresAt && <p class="hint">expires {momentText(sibling.expiresAt)}</p>}
            {onKeep && (
              <button type="button" class="main" onClick={() => onKeep(sibling)}>
                Keep this
              </button>
            )}
          </section>
        ))}
      </div>
      {onCombine && combination && (
        <p class="buttons">
          <button type="button" onClick={() => onCombine(combination)}>
            Combine them
          </button>
          <span class="hint">You can review and edit the result before saving.</span>
        </p>
      )}
    </>
  );
}

function withoutComma(line: string): string {
  return line.replace(/,$/, '');
}

/**
 * The warning shown before the user saves a merge of siblings. `unmergedPaths` has the paths of the fields that could
 * not be merged.
 */
export function CombinationWarning({ unmergedPaths }: Pick<Combination, 'unmergedPaths'>): VNode {
  return (
    <p class="conflicts">
      This combines all concurrent values, so it may bring back what one writer removed.{' '}
      {unmergedPaths.length > 0 && (
        <span class="warning">Check {fieldsText(unmergedPaths)}, where the winner's value was taken. </span>
      )}
      Saving replaces all of them, and keeps the longest TTL.
    </p>
  );
}
