import type { MeridianClient } from '@meridian/client/client';
import type { Finding, ReadEntry, ValueSeen } from '@meridian/client/types';
import type { VNode } from 'preact';
import { useCallback, useRef, useState } from 'preact/hooks';
import { failureText } from '../failure.ts';
import { useRepeated } from '../use-repeated.ts';
import { Editor } from './editor.tsx';
import { Siblings } from './siblings.tsx';
import { SHOWN_MAX, shownValue } from './value-text.ts';

const EVERY_MS = 3_000;

interface KeyViewProps {
  readonly client: MeridianClient;
  readonly name: string;
  /** Whether the client may do this with the key. */
  readonly may: (verb: 'read' | 'write' | 'delete') => boolean;
  /** The key was written, or deleted if no name is given. */
  readonly onChange: (key?: string) => void;
}

/** A changed text, and what was read before. */
interface Draft {
  readonly text: string;
  readonly from: ReadEntry;
}

/** A key with its value, or with all of them if there are several. */
export function KeyView({ client, name, may, onChange }: KeyViewProps): VNode {
  const large = useRef<Finding>(undefined);
  const ask = useCallback(async () => {
    if (large.current) return large.current;
    const found = await client.read(name);
    if (found.entry && shownValue(found.entry).bytes > SHOWN_MAX) large.current = found;
    return found;
  }, [client, name]);
  const { value: found, error, refresh } = useRepeated(ask, EVERY_MS);
  const [draft, setDraft] = useState<Draft>();
  const [failure, setFailure] = useState<unknown>();
  const act = async (change: () => Promise<unknown>, after: () => void): Promise<void> => {
    setFailure(undefined);
    try {
      await change();
      large.current = undefined;
      await refresh();
      after();
    } catch (error) {
      setFailure(error);
    }
  };
  const entry = found?.entry;
  // What somebody types stays, whatever happens to the key meanwhile.
  const edited = draft?.from ?? (entry?.siblings ? undefined : entry);
  return (
    <article>
      <h2>
        <bdi class="key">{name}</bdi>
      </h2>
      {!found && <p class={error ? 'failure' : 'hint'}>{error ? failureText(error) : 'Reading…'}</p>}
      {found && !entry && <p class="hint">This key has no value.</p>}
      {entry?.siblings && !draft && (
        <Siblings
          siblings={entry.siblings}
          conflicts={entry.conflicts}
          onKeep={
            may('write')
              ? (kept) =>
                  void act(
                    () => client.put(name, kept.value, { ...formOf(kept), context: entry.context }),
                    () => onChange(name),
                  )
              : undefined
          }
        />
      )}
      {edited && (
        <Editor
          entry={edited}
          draft={draft?.text}
          isOutdated={edited.head.etag !== entry?.head.etag}
          onDraft={(text) => {
            setDraft(text === undefined ? undefined : { text, from: edited });
            if (text === undefined) setFailure(undefined);
          }}
          onSave={
            may('write')
              ? (value) =>
                  void act(
                    () => client.put(name, value, { ...formOf(edited), context: edited.context }),
                    () => setDraft(undefined),
                  )
              : undefined
          }
        />
      )}
      {failure !== undefined && <p class="failure">{failureText(failure)}</p>}
      {entry && may('delete') && (
        <Deletion
          onDelete={() =>
            void act(
              () => client.delete(name, { context: entry.context }),
              () => onChange(),
            )
          }
        />
      )}
    </article>
  );
}

/** What a changed value keeps. */
function formOf({
  contentType,
  encoding,
  expiresAt,
}: ValueSeen): Pick<ValueSeen, 'contentType' | 'encoding' | 'expiresAt'> {
  return { ...(contentType && { contentType }), ...(encoding && { encoding }), ...(expiresAt && { expiresAt }) };
}

/** Asks once more. */
function Deletion({ onDelete }: { readonly onDelete: () => void }): VNode {
  const [isAsked, setIsAsked] = useState(false);
  if (!isAsked)
    return (
      <button type="button" class="plain danger" onClick={() => setIsAsked(true)}>
        Delete this key
      </button>
    );
  return (
    <p class="buttons" role="alert">
      Delete this key in all regions?
      <button type="button" class="danger" onClick={onDelete}>
        Delete
      </button>
      <button type="button" onClick={() => setIsAsked(false)}>
        Cancel
      </button>
    </p>
  );
}
