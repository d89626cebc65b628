// The detail view of one key: shows, edits and deletes its value.

import type { ReadEntry, ValueSeen, Written } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { momentText } from '@meridian/client/reports/figures';
import { overruledSentences } from '@meridian/client/reports/overruled';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { failureText } from '../failure.ts';
import { nodeNowMs } from '../node-clock.ts';
import { PolledView } from '../polled-view.tsx';
import { useUnsavedText } from '../unsaved-text.ts';
import { type Combination, latestExpiryOf } from './combine.ts';
import { DeleteConfirmation } from './confirmation.tsx';
import { Editor } from './editor.tsx';
import { NewKeyForm } from './new-key.tsx';
import { CombinationWarning, Siblings } from './siblings.tsx';
import { Ttl } from './ttl.tsx';
import { useKey } from './use-key.ts';
import { useWrite } from './use-write.ts';
import { mediaTypeOf, storedBytesOf } from './value-text.ts';

/** With a context alone, an eventual namespace would accept the write after one from another region, and under `lww` replace it. */
const IF_UNCHANGED = { overlap: 'refuse-all' } as const;
const EXPIRED_TEXT =
  'This value expired after you opened it, so nothing was saved. To keep your text, copy it, cancel, and write the key again.';

interface KeyViewProps {
  readonly client: MeridianClient;
  readonly name: string;
  /** Whether a watch covers the key, so that `changedAtMs` reflects every change. */
  readonly isWatched: boolean;
  /** When the watch last reported a change of this key. Set only for a few seconds after that change. */
  readonly changedAtMs: number | undefined;
  /** Whether the client has this permission on the key. */
  readonly may: (verb: 'read' | 'write' | 'delete') => boolean;
  /** Called after the key was written or deleted. */
  readonly onChange: () => void;
  /** Called after the form for a missing key has created one, whose name the user may have changed. */
  readonly onCreated: (key: string) => void;
}

/** An edited text, and the entry that it is based on. */
interface Draft {
  readonly text: string;
  readonly baseEntry: ReadEntry;
  /** Set only if the text started as a merge of concurrent values: the paths of the fields that could not be merged. */
  readonly unmergedPaths?: Combination['unmergedPaths'];
}

/**
 * Shows a key with its value, or with all its siblings if there are several. The view stays open after a delete, so
 * that the user sees if a concurrent write overrules it.
 */
export function KeyView({ client, name, isWatched, changedAtMs, may, onChange, onCreated }: KeyViewProps): VNode {
  const polled = useKey(client, name, isWatched, changedAtMs);
  const { value: found, refresh } = polled;
  const [draft, setDraft] = useState<Draft>();
  const [hasTypedNewValue, setHasTypedNewValue] = useState(false);
  const { run, isWriting, failure, clearFailure } = useWrite();
  useUnsavedText(draft !== undefined);
  // Also rereads after a rejection, which means that the view is out of date.
  const write = <Result,>(send: () => Promise<Result>, onSuccess?: (result: Result) => void): void =>
    run(async () => {
      const result = await send().catch((error: unknown) => {
        void refresh();
        throw error;
      });
      await refresh();
      onSuccess?.(result);
      onChange();
    });
  // Without the explicit `null`, a value that never expires would get its namespace's default TTL.
  const put = (bytes: Uint8Array, like: ValueSeen, context: string): Promise<Written> =>
    client.putRaw(name, bytes, mediaTypeOf(like), { expiresAt: like.expiresAt ?? null, context, ...IF_UNCHANGED });
  const save = (bytes: Uint8Array): void => {
    if (!draft || !found) return;
    // Somebody who saves although the view shows that the key was deleted means to create it again.
    const base = found.entry ? draft.baseEntry : { ...draft.baseEntry, context: found.context };
    write(
      async () => {
        if (Date.parse(base.expiresAt ?? '') <= nodeNowMs()) throw new Error(EXPIRED_TEXT);
        return put(bytes, base, base.context);
      },
      // What the user has typed meanwhile becomes a draft of the saved value.
      ({ context, head }) =>
        setDraft((now) =>
          now && now.text !== draft.text ? { text: now.text, baseEntry: { ...base, context, head } } : undefined,
        ),
    );
  };
  const entry = found?.entry;
  // The user's draft is kept, whatever happens to the key meanwhile.
  const editedEntry = draft?.baseEntry ?? (entry?.siblings ? undefined : entry);
  const mayReplace = may('write') && !draft;
  return (
    <article>
      <h2>
        <bdi class="key">{name}</bdi>
      </h2>
      <PolledView polled={polled} loading="Reading…">
        {!entry && <p class="hint">This key has no value.</p>}
        {(!entry || hasTypedNewValue) && mayReplace && (
          <div onInput={() => setHasTypedNewValue(true)}>
            <NewKeyForm
              client={client}
              name={name}
              onCreated={(key) => {
                setHasTypedNewValue(false);
                void refresh().then(() => onCreated(key));
              }}
            />
          </div>
        )}
        {/* Warns of deletes and field removals that had no effect, because a concurrent write won. */}
        {overruledSentences(entry?.overruled, momentText).map((sentence) => (
          <p key={sentence} class="warning">
            {sentence}
          </p>
        ))}
        {entry && !entry.siblings && (
          <Ttl
            expiresAt={entry.expiresAt}
            // Disabled while editing, because the draft could not be saved after this change.
            onChange={mayReplace ? (seconds) => write(() => client.touch(name, seconds)) : undefined}
          />
        )}
        {entry?.siblings && (
          <Siblings
            siblings={entry.siblings}
            conflicts={entry.conflicts}
            onCombine={mayReplace ? (combination) => setDraft(draftOf(combination, entry)) : undefined}
            onKeep={mayReplace ? (kept) => write(() => put(storedBytesOf(kept), kept, entry.context)) : undefined}
          />
        )}
        {draft?.unmergedPaths && <CombinationWarning unmergedPaths={draft.unmergedPaths} />}
        {editedEntry && (
          <Editor
            entry={editedEntry}
            draft={draft?.text}
            // Not while saving: the watch can report the user's own save before the save's response arrives.
            isOutdated={!isWriting && editedEntry.head.etag !== entry?.head.etag}
            isSaving={isWriting}
            onDraft={(text) => {
              setDraft(text === undefined ? undefined : { ...draft, text, baseEntry: editedEntry });
              if (text === undefined) clearFailure();
            }}
            onSave={may('write') ? save : undefined}
          />
        )}
      </PolledView>
      {failure !== undefined && <p class="failure">{failureText(failure)}</p>}
      {entry && may('delete') && (
        <Deletion
          context={entry.context}
          onDelete={(context) => write(() => client.delete(name, { context, ...IF_UNCHANGED }))}
        />
      )}
    </article>
  );
}

function draftOf(combination: Combination, entry: ReadEntry): Draft {
  return { ...combination, baseEntry: { ...entry, expiresAt: latestExpiryOf(entry.siblings ?? [entry]) } };
}

interface DeletionProps {
  readonly context: string;
  readonly onDelete: (context: string) => void;
}

/** A delete button that asks for confirmation. It deletes the value that was shown when the button was clicked. */
function Deletion({ context, onDelete }: DeletionProps): VNode {
  const [chosen, setChosen] = useState<string>();
  if (chosen === undefined)
    return (
      <button type="button" class="plain danger" onClick={() => setChosen(context)}>
        Delete this key
      </button>
    );
  const remove = (): void => {
    setChosen(undefined);
    onDelete(chosen);
  };
  return (
    <DeleteConfirmation onDelete={remove} onCancel={() => setChosen(undefined)}>
      Delete this key in all regions?
    </DeleteConfirmation>
  );
}
