// Helpers for interpreting the values that reads return: text, Redis collections and sibling contexts.

import { COLLECTION_MEDIA, valueForm } from '../../../core/src/base/media-types.ts';
import type { ValueSeen } from '../api/types.ts';
import { TextDecoder } from '../runtime/platform.ts';

/** The text of a text value. `undefined` for JSON and other bytes. */
export function textOf({ value, encoding, contentType }: Partial<ValueSeen>): string | undefined {
  const isText = encoding === undefined && contentType !== undefined && valueForm(contentType) === 'text';
  return isText && typeof value === 'string' ? value : undefined;
}

/** Whether a value is a Redis hash or set. Both are read as JSON objects. */
export function collectionKindOf({ contentType }: Partial<ValueSeen>): 'hash' | 'set' | undefined {
  if (contentType === COLLECTION_MEDIA.hash) return 'hash';
  return contentType === COLLECTION_MEDIA.set ? 'set' : undefined;
}

/** Turns an envelope that the client has built into what a read would return: text that it sends as base64 is a string again. */
export function withText(envelope: ValueSeen): ValueSeen {
  const { encoding, ...rest } = envelope;
  const { value, contentType } = rest;
  if (encoding === undefined || contentType === undefined || typeof value !== 'string') return envelope;
  const text = valueForm(contentType) === 'text' ? decodeBase64Text(value) : undefined;
  return text === undefined ? envelope : { ...rest, value: text };
}

/** Decodes base64 to text. `undefined` if the input is not base64 of valid UTF-8. */
function decodeBase64Text(base64: string): string | undefined {
  try {
    const bytes = Uint8Array.from(atob(base64), (unit) => unit.charCodeAt(0));
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

interface WithContexts {
  /** Set if the entry is itself a sibling. */
  readonly valueContext?: string | undefined;
  readonly siblings?: readonly { readonly valueContext?: string | undefined }[] | undefined;
}

/**
 * The context with which a write replaces only one of a key's concurrent values: the first sibling (the winner), or the
 * entry itself if it is a sibling. `undefined` if there is no conflict.
 */
export function contextOfWinner(entry: WithContexts | undefined): string | undefined {
  return entry?.siblings?.[0]?.valueContext ?? entry?.valueContext;
}
