// The overview's table of nodes, with their state, load and replication lag.

import type { NodeStatus, RegionStatus } from '@meridian/client/api/types';
import { isWell, knownLagMs } from '@meridian/client/reports/attention';
import { bytesText, countText, durationText, hitRateText } from '@meridian/client/reports/figures';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { nodeReachability } from './links.ts';

interface NodesProps {
  readonly regions: readonly RegionStatus[];
  /** The name of the node that the console is connected to. */
  readonly node: string;
}

/** A large cluster initially shows only this many nodes. Nodes with problems come first. */
const NODES_SHOWN = 12;

export function Nodes({ regions, node: connectedNode }: NodesProps): VNode {
  const [isExpanded, setIsExpanded] = useState(false);
  const all = regions.flatMap(({ name, nodes }) => nodes.map((node) => ({ region: name, node })));
  const sorted =
    all.length > NODES_SHOWN
      ? all.toSorted((one, other) => Number(isWell(one.node)) - Number(isWell(other.node)))
      : all;
  const shown = isExpanded ? sorted : sorted.slice(0, NODES_SHOWN);
  const hasCache = all.some(({ node }) => node.cache);
  return (
    <section>
      <h2>Nodes</h2>
      <div class="nodes">
        <table>
          <thead>
            <tr>
              <th>Node</th>
              <th class="wide">Region</th>
              <th class="wide">Version</th>
              <th class="wide">Engine</th>
              {hasCache && (
                <th class="figure" title="The share of reads that the Redis cache served in the last minute">
                  Cache hits
                </th>
              )}
              <th class="figure" title="Average of the last minute. 100% is one core">
                CPU
              </th>
              <th class="figure">Memory</th>
              <th class="figure">Free disk</th>
              <th class="figure" title="Key operations per second, average of the last minute">
                Ops/s
              </th>
              <th class="figure wide">Round trip</th>
              <th class="figure">Lag</th>
              <th class="figure wide" title="Keys with a value. The count can lag behind heavy writes">
                Keys
              </th>
              <th class="figure">Size</th>
            </tr>
          </thead>
          <tbody>
            {shown.map(({ region, node }) => (
              <tr key={node.name}>
                <td>
                  <NodeName node={node} regions={regions} />
                </td>
                <td class="wide whole">{region}</td>
                <td class="wide">{node.version ?? '–'}</td>
                <td class="wide">{node.engine ?? '–'}</td>
                {hasCache && <td class="figure">{node.cache ? hitRateText(node.cache) : '–'}</td>}
                <LoadCells load={node.load} />
                <td class="figure wide">
                  {node.name === connectedNode ? 'here' : node.reachable ? durationText(node.rttMs) : '–'}
                </td>
                <td class="figure">{node.name === connectedNode ? '–' : durationText(knownLagMs(node))}</td>
                <td class="figure wide">{countText(node.keys)}</td>
                <td class="figure">{bytesText(node.bytes)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {all.length > NODES_SHOWN && (
        <button type="button" class="plain" onClick={() => setIsExpanded(!isExpanded)}>
          {isExpanded ? 'Show fewer' : `Show all ${countText(all.length)} nodes`}
        </button>
      )}
    </section>
  );
}

function LoadCells({ load }: { readonly load: NodeStatus['load'] }): VNode {
  const [cpu, rate] = [load?.cpuPercent ?? null, load?.operationsPerSecond];
  return (
    <>
      <td class="figure">{cpu === null ? '–' : `${cpu}%`}</td>
      <td class="figure">{bytesText(load?.memoryBytes)}</td>
      <td class="figure">{bytesText(load?.bytesFree)}</td>
      <td class="figure">{rate && rate < 1 ? '<1' : countText(rate)}</td>
    </>
  );
}

function NodeName({ node, regions }: { readonly node: NodeStatus; readonly regions: readonly RegionStatus[] }): VNode {
  const reach = nodeReachability(node, regions);
  return (
    <>
      <span class="whole">
        <span class={`dot ${reach === 'down' ? 'down' : isWell(node) ? 'up' : 'partly'}`} />
        {node.name}
      </span>
      {node.state && node.state !== 'serving' && <span class="badge warn">{node.state}</span>}
      {reach === 'down' && <span class="badge bad">no response</span>}
      {reach === 'elsewhere' && <span class="badge warn">unreachable from here</span>}
    </>
  );
}
