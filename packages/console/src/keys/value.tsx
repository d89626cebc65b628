// Components that show a value read-only: its text, its metadata and a download button.

import type { ValueSeen } from '@meridian/client/api/types';
import { collectionKindOf } from '@meridian/client/arguments/values';
import { bytesText, momentText } from '@meridian/client/reports/figures';
import type { VNode } from 'preact';
import { SHOWN_LENGTH_MAX, type ShownValue, toDownloadBlob } from './value-text.ts';

interface ValueProps {
  readonly shown: ShownValue;
  readonly isHighlighted?: (line: string) => boolean;
}

export function Value({ shown: { text, isWhole }, isHighlighted }: ValueProps): VNode {
  const part = text.slice(0, SHOWN_LENGTH_MAX);
  const isTruncated = !isWhole || part.length < text.length;
  return (
    <>
      <pre>
        {isHighlighted && !isTruncated
          ? part
              .split('\n')
              .map((line, at) => (isHighlighted(line) ? <mark key={`${at}`}>{`${line}\n`}</mark> : `${line}\n`))
          : part}
      </pre>
      {isTruncated && <p class="hint">The value is truncated for display.</p>}
    </>
  );
}

const KINDS = { json: 'JSON', text: 'text', bytes: 'bytes' } as const;

/** One line with a value's type, size and origin. `seen` is the value as it was read, and `shown` its display form. */
export function ValueMetadata({ seen, shown }: { readonly seen: ValueSeen; readonly shown: ShownValue }): VNode {
  const collection = collectionKindOf(seen);
  const json = collection ? `Redis ${collection}, as JSON` : KINDS.json;
  const parts = [
    shown.kind === 'json' ? json : (seen.contentType ?? KINDS[shown.kind]),
    bytesText(shown.bytes),
    `written ${seen.region === null ? '' : `in ${seen.region}, `}${momentText(seen.time)}`,
  ];
  return <p class="hint">{parts.join(' · ')}</p>;
}

export function Download({ seen }: { readonly seen: ValueSeen }): VNode {
  const save = (): void => {
    const link = document.createElement('a');
    link.href = URL.createObjectURL(toDownloadBlob(seen));
    link.download = 'value';
    link.click();
    URL.revokeObjectURL(link.href);
  };
  return (
    <p class="buttons">
      <button type="button" onClick={save}>
        Download
      </button>
    </p>
  );
}
