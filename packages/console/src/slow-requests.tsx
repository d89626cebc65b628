// The table of a node's slowest requests, with the time that each spent waiting for other nodes.

import type { SlowRequest } from '@meridian/client/api/types';
import { countText, durationText } from '@meridian/client/reports/figures';
import type { VNode } from 'preact';
import { nodeNowMs } from './node-clock.ts';

export function SlowRequests({ requests }: { readonly requests: readonly SlowRequest[] }): VNode {
  return (
    <section>
      <h2>Slowest requests</h2>
      <p class="detail">
        {requests.length === 0
          ? 'In the last 15 minutes, no request to this node took more than a few milliseconds.'
          : 'On this node, in the last 15 minutes. Each bar is the time spent waiting for another node.'}
      </p>
      {requests.length > 0 && (
        <table class="slow">
          <thead>
            <tr>
              <th>Request</th>
              <th class="figure">Duration</th>
              <th>Waited for</th>
              <th class="figure wide">When</th>
            </tr>
          </thead>
          <tbody>
            {requests.map((request, at) => (
              <Row key={at} request={request} />
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
}

/** One request. Each of its `hops` is a wait for another node, drawn as a bar on the request's timeline. */
function Row({ request }: { readonly request: SlowRequest }): VNode {
  const { operation, namespace, level, outcome, requestId, traceId, tookMs, hops, atMs, count } = request;
  const percentOfDuration = (ms: number): string => `${(100 * ms) / tookMs}%`;
  return (
    <tr>
      <td>
        {operation} {namespace !== null && `in ${namespace}`}
        <div class="hint">
          {level}
          {count > 1 && <b> · slowest of {countText(count)}</b>}
          <span class="wide"> · {requestId}</span>
          {traceId && <span class="wide"> · trace {traceId}</span>}
        </div>
      </td>
      <td class="figure">{durationText(tookMs)}</td>
      <td class="hops">
        {outcome !== 'ok' && <span class="failure">{outcome}</span>}
        {outcome === 'ok' && hops.length === 0 && operation !== 'transaction' && (
          <span class="hint">this node's store</span>
        )}
        {hops.map((hop) => (
          <div key={`${hop.round} ${hop.node}`} class="hint">
            {hop.node}, {durationText(hop.ms).replace(' ', '\u00a0')}
            <svg aria-hidden="true">
              <rect x={percentOfDuration(hop.atMs)} width={percentOfDuration(hop.ms)} height="100%" rx="2" />
            </svg>
          </div>
        ))}
      </td>
      <td class="figure wide">{durationText(Math.max(1_000, nodeNowMs() - atMs))} ago</td>
    </tr>
  );
}
