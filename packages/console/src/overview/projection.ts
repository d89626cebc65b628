// The map's geometry: projects coordinates to pixels, and shapes the curves of links.

/** A geographic position in degrees. */
export interface GeoPoint {
  readonly latitude: number;
  readonly longitude: number;
}

export interface Point {
  readonly x: number;
  readonly y: number;
}

/** Maps the world onto a drawing. `scale` is pixels per degree of longitude. `left` and `top` are the drawing's edges in degrees. */
export interface Viewport {
  readonly scale: number;
  readonly height: number;
  readonly left: number;
  readonly top: number;
}

/** Stretches the map vertically, so that middle latitudes have their true shape. */
export const VERTICAL_STRETCH = 1.3;
/** The latitudes at which the map ends. */
const [NORTH, SOUTH] = [82, -56];
/** The margin around the outermost regions, in degrees. */
const MARGIN = 22;
/** The minimum width of the view in degrees. A closer view would show how coarse the coastlines are. */
const SPAN_MIN = 70;

/**
 * The tightest viewport of this width that contains all places. Its height is `heightRatio` times its width, unless
 * the places need more height.
 */
export function fitViewport(places: readonly GeoPoint[], width: number, heightRatio: number): Viewport {
  const longitudes = places.map(({ longitude }) => longitude);
  const latitudes = places.map(({ latitude }) => latitude);
  const [west, east] = [Math.min(...longitudes) - MARGIN, Math.max(...longitudes) + MARGIN];
  const [south, north] = [Math.min(...latitudes) - MARGIN, Math.max(...latitudes) + MARGIN];
  const span = Math.min(360, Math.max(SPAN_MIN, east - west, ((north - south) * VERTICAL_STRETCH) / heightRatio));
  const scale = width / span;
  const heightOf = (degrees: number): number => degrees * VERTICAL_STRETCH * scale;
  const height = Math.ceil(Math.min(heightOf(NORTH - SOUTH), Math.max(width * heightRatio, heightOf(north - south))));
  const degreesHigh = height / scale / VERTICAL_STRETCH;
  return {
    scale,
    height,
    left: clamp((west + east - span) / 2, -180, 180 - span),
    top: clamp((north + south + degreesHigh) / 2, SOUTH + degreesHigh, NORTH),
  };
}

/**
 * Arranges the regions in a circle. Used when some have the latitude 0, which means that their
 * location is unknown. No map is drawn under them.
 */
export function arrangeInCircle<Region extends GeoPoint>(regions: readonly Region[]): readonly Region[] {
  return regions.map((region, at) => {
    const angle = (2 * Math.PI * at) / regions.length;
    return { ...region, latitude: 15 * Math.sin(angle), longitude: -60 * Math.cos(angle) };
  });
}

function clamp(value: number, least: number, most: number): number {
  return Math.max(least, Math.min(most, value));
}

export function projectToPixels({ latitude, longitude }: GeoPoint, { scale, left, top }: Viewport): Point {
  return { x: (longitude - left) * scale, y: (top - latitude) * scale * VERTICAL_STRETCH };
}

/** How far a link's curve bends, as a fraction of its length. */
const BEND = 0.35;

/**
 * The control point of a link's Bézier curve. The curve bends north, like a great-circle route. If another region lies
 * between the two ends and north of the straight line, it bends south instead, so that no two links overlap.
 */
export function curveControlPoint(one: Point, other: Point, regionPoints: readonly Point[]): Point {
  const slope = (other.y - one.y) / (other.x - one.x || 1);
  const isNorthOfLine = ({ x, y }: Point): boolean =>
    (x - one.x) * (x - other.x) < 0 && y < one.y + slope * (x - one.x) && x !== one.x && x !== other.x;
  const northwardSign = regionPoints.some(isNorthOfLine) ? -1 : 1;
  const distance = Math.hypot(other.x - one.x, other.y - one.y);
  return { x: (one.x + other.x) / 2, y: (one.y + other.y) / 2 - northwardSign * distance * BEND };
}

/** The middle of the curve. */
export function curveMidpoint(one: Point, bend: Point, other: Point): Point {
  return { x: one.x / 4 + bend.x / 2 + other.x / 4, y: one.y / 4 + bend.y / 2 + other.y / 4 };
}
