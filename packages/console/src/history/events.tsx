// The table of a node's recent events.

import type { NodeHistory } from '@meridian/client/api/types';
import { durationText } from '@meridian/client/reports/figures';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';

const EVENTS_SHOWN = 6;
const DOT_CLASS_BY_KIND = { problem: 'dot down', recovery: 'dot', change: 'dot idle' } as const;

export function Events({ history: { node, events, nowMs } }: { readonly history: NodeHistory }): VNode {
  const [isExpanded, setIsExpanded] = useState(false);
  return (
    <section>
      <h2>Recent events at {node}</h2>
      <table>
        <tbody>
          {(isExpanded ? events : events.slice(0, EVENTS_SHOWN)).map(({ atMs, kind, text }) => (
            <tr key={`${atMs} ${text}`}>
              <td class="event">
                <span class={DOT_CLASS_BY_KIND[kind]} />
                {text}
              </td>
              <td class="figure hint wide">{new Date(atMs).toISOString().slice(0, 19).replace('T', ' ')} UTC</td>
              <td class="figure">{durationText(Math.max(1_000, nowMs - atMs))} ago</td>
            </tr>
          ))}
        </tbody>
      </table>
      {events.length > EVENTS_SHOWN && (
        <button type="button" class="plain" onClick={() => setIsExpanded(!isExpanded)}>
          {isExpanded ? 'Show fewer' : `Show all ${events.length} events`}
        </button>
      )}
    </section>
  );
}
