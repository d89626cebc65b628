import type { ReadEntry } from '@meridian/client/api/types';
import type { VNode } from 'preact';
import { Download, Value, ValueMetadata } from './value.tsx';
import { editedBytesOf, findDraftProblem, hasMixedLineBreaks, isEditable, toShownValue } from './value-text.ts';

interface EditorProps {
  /** The entry that is shown, or that was shown when the user started editing. */
  readonly entry: ReadEntry;
  /** The edited text. */
  readonly draft: string | undefined;
  /** Whether the key has changed since editing started. */
  readonly isOutdated: boolean;
  readonly isSaving: boolean;
  readonly onDraft: (text: string | undefined) => void;
  /** `undefined` if the client lacks write permission. */
  readonly onSave: ((bytes: Uint8Array) => void) | undefined;
}

/** A text editor for a value. Binary values, long texts and texts with mixed line breaks are read-only. */
export function Editor({ entry, draft, isOutdated, isSaving, onDraft, onSave }: EditorProps): VNode {
  const shown = toShownValue(entry);
  if (!onSave || !isEditable(shown))
    return (
      <>
        <ValueMetadata seen={entry} shown={shown} />
        <Value shown={shown} />
        {onSave && hasMixedLineBreaks(shown) && (
          <p class="hint">This value cannot be edited here, because a browser would change its line breaks.</p>
        )}
        <Download seen={entry} />
      </>
    );
  const text = (draft ?? shown.text).replaceAll('\r\n', '\n');
  const problem = shown.kind === 'json' ? findDraftProblem(text, entry) : undefined;
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        if (draft !== undefined && problem === undefined) onSave(editedBytesOf(draft, entry));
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
        <button type="submit" class="main" disabled={draft === undefined || isSaving || problem !== undefined}>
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
