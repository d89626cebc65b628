// Renders watch events as the text of server-sent events. The result is *binary text*: one character per UTF-8 byte.

import { runToCompletion } from '@meridian/core/base/coroutine';
import type { WatchEvent } from '../../node/service/watch.ts';
import { asBuffer, JsonWriter, jsonString } from '../json/writer.ts';
import { formatVersionMember, writeEnvelope } from './envelope.ts';

/** A longer event is kept as a buffer, so that all connections that still have to send it share its memory. */
const TEXT_BYTES_MAX = 16 * 1024;
const LINE_BREAKS = /[\r\n]/g;

const [cacheWithValues, cacheWithoutValues] = [
  new WeakMap<WatchEvent, string | Buffer>(),
  new WeakMap<WatchEvent, string | Buffer>(),
];

/**
 * The `event` and `data` lines of a server-sent event, as binary text. They are rendered once and cached for all
 * watchers.
 */
export function renderWatchEvent(event: WatchEvent, withValues: boolean): string | Buffer {
  if (!('key' in event)) return formatEventLines(event.type, JSON.stringify({ ...event, type: undefined }));
  const cache = withValues ? cacheWithValues : cacheWithoutValues;
  let text = cache.get(event);
  if (text === undefined) {
    const lines = formatEventLines(event.type, renderKeyEventData(event, withValues));
    text = lines.length > TEXT_BYTES_MAX ? Buffer.from(lines, 'latin1') : lines;
    cache.set(event, text);
  }
  return text;
}

export function formatEventLines(type: string, data: string): string {
  return `event: ${type}\ndata: ${data}\n`;
}

function renderKeyEventData(event: Extract<WatchEvent, { readonly key: string }>, withValues: boolean): string {
  // A context token can reveal the values of counters. A watch without values gets `listOnlyContext`, which omits them.
  const context = withValues ? event.context : event.listOnlyContext;
  if (event.type === 'delete')
    return `{"key":${jsonString(event.key)},"context":"${context}","expired":${event.isExpired}${formatVersionMember(event.version)}}`;
  const json = new JsonWriter();
  json.ascii('{');
  writeEnvelope(json, { ...event, context }, withValues);
  const parts = (json.isFinished ? json : runToCompletion(json.finish())).finishedParts();
  const text = parts.map((part) => (typeof part === 'string' ? part : asBuffer(part).toString('latin1'))).join('');
  // Stored JSON keeps the line breaks that it was sent with, and they would end the event's `data` line. Replacing them
  // is safe, because JSON allows them only between tokens.
  return text.replace(LINE_BREAKS, ' ');
}
