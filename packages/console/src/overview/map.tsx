// The world map of the regions and the links between them.

import type { RegionStatus } from '@meridian/client/api/types';
import { durationText } from '@meridian/client/reports/figures';
import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { COASTLINES_PATH } from './coastlines.ts';
import { isRelayed, isRelaying, type Link } from './links.ts';
import { MapPart } from './map-part.tsx';
import {
  arrangeInCircle,
  curveControlPoint,
  curveMidpoint,
  fitViewport,
  type Point,
  projectToPixels,
  VERTICAL_STRETCH,
} from './projection.ts';
import { type IsolationControls, RegionMarks } from './region-marks.tsx';

interface MapProps {
  readonly regions: readonly RegionStatus[];
  readonly links: readonly Link[];
  /** The region of the node that the console is connected to. */
  readonly here: string;
  /** Cuts or heals a link. Set only in the demo cluster, whose WAN is emulated. */
  readonly onToggle?: ((link: Link) => void) | undefined;
  /** Lets a click isolate a region from all others, or reconnect it. Also only in the demo. */
  readonly isolation?: IsolationControls | undefined;
}

const INITIAL_WIDTH = 900;
/** The map's height-to-width ratio on a wide and on a narrow page. */
const [HEIGHT_RATIO_WIDE, HEIGHT_RATIO_NARROW] = [0.44, 0.7];
const NARROW_WIDTH = 560;
/** With more regions, only the links of the region `here` and those that are cut, relayed or relaying are drawn. */
const REGIONS_WITH_ALL_LINKS = 6;

export function WorldMap({
  regions: reportedRegions,
  links: reportedLinks,
  here,
  onToggle,
  isolation,
}: MapProps): VNode {
  // The latitude 0 means an unknown location. The regions are then arranged in a circle, without a world map.
  const areLocationsKnown = reportedRegions.every(({ latitude }) => latitude !== 0);
  const regions = areLocationsKnown ? reportedRegions : arrangeInCircle(reportedRegions);
  const positionedRegion = (end: RegionStatus): RegionStatus => regions.find(({ name }) => name === end.name) ?? end;
  const links = reportedLinks.map(
    (link): Link => ({ ...link, ends: [positionedRegion(link.ends[0]), positionedRegion(link.ends[1])] }),
  );
  const box = useRef<HTMLElement>(null);
  const [width, setWidth] = useState(INITIAL_WIDTH);
  useLayoutEffect(() => {
    const element = box.current;
    if (!element) return;
    const measure = (): void => setWidth(Math.max(280, element.clientWidth));
    const observer = new ResizeObserver(measure);
    measure();
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  const view = fitViewport(regions, width, width < NARROW_WIDTH ? HEIGHT_RATIO_NARROW : HEIGHT_RATIO_WIDE);
  const { scale, height, left, top } = view;
  const points = regions.map((region) => projectToPixels(region, view));
  const isCrowded = regions.length > REGIONS_WITH_ALL_LINKS;
  const isBroken = (link: Link): boolean => link.state === 'cut' || isRelayed(link);
  const isShown = (link: Link): boolean =>
    !isCrowded || isBroken(link) || isRelaying(link, links) || link.ends.some(({ name }) => name === here);
  // Cut links are drawn last, above the others.
  const shownLinks = links
    .filter(isShown)
    .toSorted((one, other) => Number(one.state === 'cut') - Number(other.state === 'cut'));
  return (
    <figure class="map" ref={box} aria-label="Map of the regions and their links">
      {/* biome-ignore lint/a11y/noSvgWithoutTitle: a title would cover the map, and the links inside have their own */}
      <svg width={width} height={height}>
        {areLocationsKnown && (
          <path
            class="land"
            d={COASTLINES_PATH}
            transform={`translate(${-left * scale} ${top * scale * VERTICAL_STRETCH}) scale(${scale / 4} ${(scale * VERTICAL_STRETCH) / 4})`}
          />
        )}
        {shownLinks.map((link) => (
          <LinkLine
            key={link.ends.map(({ name }) => name).join('|')}
            link={link}
            points={[projectToPixels(link.ends[0], view), projectToPixels(link.ends[1], view)]}
            regionPoints={points}
            hasLabel={!isCrowded || isBroken(link)}
            isRelay={isRelaying(link, links)}
            onToggle={onToggle}
          />
        ))}
        <RegionMarks regions={regions} here={here} view={view} width={width} isolation={isolation} />
      </svg>
    </figure>
  );
}

interface LinkProps {
  readonly link: Link;
  readonly points: readonly [Point, Point];
  /** The positions of all regions. */
  readonly regionPoints: readonly Point[];
  readonly hasLabel: boolean;
  readonly isRelay: boolean;
  readonly onToggle: MapProps['onToggle'];
}

function LinkLine({ link, points: [one, other], regionPoints, hasLabel, isRelay, onToggle }: LinkProps): VNode {
  const bend = curveControlPoint(one, other, regionPoints);
  const middle = curveMidpoint(one, bend, other);
  const curve = `M${one.x} ${one.y}Q${bend.x} ${bend.y} ${other.x} ${other.y}`;
  const label = [linkLabel(link), isRelay && 'relay'].filter(Boolean).join(', ');
  const classNames = ['link', link.state, link.isSaturated && 'full', link.via && 'detoured', isRelay && 'relay'];
  const names = link.ends.map(({ name }) => name).join(' and ');
  const name = `${link.isCutByDemo ? 'Heal' : 'Cut'} the link between ${names}`;
  return (
    <MapPart
      className={classNames.filter(Boolean).join(' ')}
      title={`${names}: ${label}`}
      action={onToggle && { name, run: () => onToggle(link) }}
    >
      <path class="reach" d={curve} />
      <path class="line" d={curve} />
      {hasLabel && label !== '' && (
        <text x={middle.x} y={middle.y + 4}>
          {label}
        </text>
      )}
    </MapPart>
  );
}

const LABELS = { cut: 'cut', silent: 'no response', unknown: '?' } as const;

function linkLabel({ state, rttMs, isSaturated, via }: Link): string {
  if (state !== 'up') return LABELS[state];
  const routeText = via ? `via ${via}` : rttMs === null ? '' : durationText(Math.round(rttMs));
  return isSaturated ? [routeText, 'full'].filter(Boolean).join(', ') : routeText;
}
