// Positions the region labels on the map, avoiding overlaps.

import type { Point } from './projection.ts';

export interface LabelToPlace {
  readonly name: string;
  readonly point: Point;
  readonly width: number;
  /** An important label is placed even if it overlaps something. */
  readonly isImportant: boolean;
}

interface DrawingSize {
  readonly width: number;
  readonly height: number;
}

interface Box {
  readonly left: number;
  readonly right: number;
  readonly top: number;
  readonly bottom: number;
}

/** The height of a label: two lines of text. */
const HEIGHT = 32;
/** The distance from a region's point to its label. */
const GAP = 9;

/**
 * Places each label below or above its point. A label that is not important is omitted if it would cover another label or
 * point, so the important labels must come first. Returns the top centre of each label, by name.
 */
export function placeLabels(labels: readonly LabelToPlace[], drawing: DrawingSize): ReadonlyMap<string, Point> {
  const occupiedBoxes: Box[] = labels.map(({ point: { x, y } }) => ({
    left: x - 5,
    right: x + 5,
    top: y - 5,
    bottom: y + 5,
  }));
  const positionsByName = new Map<string, Point>();
  for (const { name, point, width, isImportant } of labels) {
    const x = Math.max(width / 2 + 4, Math.min(drawing.width - width / 2 - 4, point.x));
    const candidates = [point.y + GAP, point.y - GAP - HEIGHT].map((top) => ({ x, y: top }));
    const isFree = (position: Point): boolean =>
      position.y > 0 &&
      position.y + HEIGHT < drawing.height &&
      !occupiedBoxes.some((box) => boxesOverlap(box, boxAt(position, width)));
    const chosenPosition = candidates.find(isFree) ?? (isImportant ? candidates[0] : undefined);
    if (!chosenPosition) continue;
    occupiedBoxes.push(boxAt(chosenPosition, width));
    positionsByName.set(name, chosenPosition);
  }
  return positionsByName;
}

function boxAt({ x, y }: Point, width: number): Box {
  return { left: x - width / 2, right: x + width / 2, top: y, bottom: y + HEIGHT };
}

function boxesOverlap(one: Box, other: Box): boolean {
  return one.left < other.right && other.left < one.right && one.top < other.bottom && other.top < one.bottom;
}
