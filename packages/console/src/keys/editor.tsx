import type { ReadEntry } from '@meridian/client/api/types';
import { parseExact } from '@meridian/client/exact-json';
import type { VNode } from 'preact';
import { Download, Value, ValueMetadata } from './value.tsx';
import { findDraftProblem, SHOWN_LENGTH_MAX, toShownValue } from './value-text.ts';

interface EditorProps {
  /** The entry that is shown, or that was shown when the user started editing. */
  readonly entry: ReadEntry;
  /** The edited text. */
  readonly draft: string | undefined;
  /** Whether the key has changed since editing started. */
  readonly isOutdated: boolean;
  readonly onDraft: (text: string | undefined) => void;
  /** `undefined` if the client lacks write permission. */
  readonly onSave: ((value: unknown) => void) | undefined;
}

/** A text editor for a value. Binary values and long texts are read-only. */
export function Editor({ entry, draft, isOutdated, onDraft, onSave }: EditorProps): VNode {
  const shown = toShownValue(entry);
  if (!onSave || shown.kind === 'bytes' || shown.text.length > SHOWN_LENGTH_MAX)
    return (
      <>
        <ValueMetadata seen={entry} shown={shown} />
        <Value shown={shown} />
        <Download seen={entry} />
      </>
    );
  const text = draft ?? shown.text;
  const problem = shown.kind === 'json' ? findDraftProblem(text, entry) : undefined;
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        if (draft !== undefined && problem === undefined) onSave(shown.kind === 'json' ? parseExact(draft) : draft);
      }}
    >
      {!entry.siblings && <ValueMetadata seen={entry} shown={shown} />}
      <textarea
        aria-label="Value"
        spellcheck={false}
        rows={Math.min(24, Math.max(6, text.split('\n').length + 1))}
        value={text}
        onInput={({ currentTarget }) => onDraft(currentTarget.value)}
      />
      {problem !== undefined && <p class="failure">{problem}</p>}
      {isOutdated && (
        <p class="failure">This key has changed since you started editing. Cancel to see its current value.</p>
      )}
      <p class="buttons">
        <button type="submit" class="main" disabled={draft === undefined || problem !== undefined}>
          Save
        </button>
        {draft !== undefined && (
          <button type="button" onClick={() => onDraft(undefined)}>
            Cancel
          </button>
        )}
      </p>
    </form>
  );
}
