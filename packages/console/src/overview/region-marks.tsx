// Draws the regions on the map, each as a marker with its name and a status caption.

import type { RegionStatus } from '@meridian/client/api/types';
import { isWell } from '@meridian/client/reports/attention';
import { durationText } from '@meridian/client/reports/figures';
import type { VNode } from 'preact';
import type { LabelToPlace } from './labels.ts';
import { placeLabels } from './labels.ts';
import { isRegionUnresponsive } from './links.ts';
import { MapPart } from './map-part.tsx';
import { projectToPixels, type Viewport } from './projection.ts';

/** Isolates and reconnects regions. Only in the demo. */
export interface IsolationControls {
  readonly isIsolated: (region: string) => boolean;
  readonly onToggle: (region: string) => void;
}

interface RegionMarksProps {
  readonly regions: readonly RegionStatus[];
  /** The region of the node that the console is connected to. */
  readonly here: string;
  readonly view: Viewport;
  readonly width: number;
  readonly isolation: IsolationControls | undefined;
}

interface Mark extends LabelToPlace {
  readonly state: 'up' | 'partly' | 'down';
  readonly caption: string;
}

/** The approximate character width of a name and of a caption. */
const [NAME_WIDTH, CAPTION_WIDTH] = [7.8, 6.6];

export function RegionMarks({ regions, here, view, width, isolation }: RegionMarksProps): VNode {
  const marks = regions.map((region): Mark => {
    const caption = captionOf(region, here);
    const textWidth = Math.max(region.name.length * NAME_WIDTH, caption.length * CAPTION_WIDTH);
    const state = stateOf(region, regions);
    const isImportant = region.name === here || state !== 'up';
    return { name: region.name, state, caption, point: projectToPixels(region, view), width: textWidth, isImportant };
  });
  const importantFirst = marks.toSorted((one, other) => Number(other.isImportant) - Number(one.isImportant));
  const labels = placeLabels(importantFirst, { width, height: view.height });
  return (
    <>
      {marks.map(({ name, state, caption, point }) => {
        const label = labels.get(name);
        const action = isolation && {
          name: `${isolation.isIsolated(name) ? 'Reconnect' : 'Isolate'} ${name}`,
          run: () => isolation.onToggle(name),
        };
        return (
          <MapPart key={name} className={`region ${state}`} title={`${name}: ${caption}`} action={action}>
            {action && <circle class="halo" cx={point.x} cy={point.y} r={16} />}
            <circle cx={point.x} cy={point.y} r={6} />
            {label && (
              <>
                <text class="name" x={label.x} y={label.y + 12}>
                  {name}
                </text>
                <text class="note" x={label.x} y={label.y + 27}>
                  {caption}
                </text>
              </>
            )}
          </MapPart>
        );
      })}
    </>
  );
}

function stateOf(region: RegionStatus, regions: readonly RegionStatus[]): Mark['state'] {
  if (isRegionUnresponsive(region, regions)) return 'down';
  return region.nodes.every(isWell) ? 'up' : 'partly';
}

function captionOf({ name, reachable, lagMs, nodes }: RegionStatus, here: string): string {
  if (name === here) return 'this node';
  if (lagMs) return `${durationText(lagMs)} behind`;
  if (!reachable) return 'unreachable';
  const reachableCount = nodes.filter((node) => node.reachable).length;
  if (reachableCount < nodes.length) return `${reachableCount} of ${nodes.length} nodes`;
  return nodes.every(isWell) ? 'connected' : 'has a problem';
}
