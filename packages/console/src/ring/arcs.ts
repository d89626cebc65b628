// SVG geometry for drawing partitions as arcs on a ring.

/** The point at a fraction of a circle around the origin, clockwise from the top. */
export function pointAt(fraction: number, radius: number): string {
  const angle = 2 * Math.PI * fraction;
  return [Math.sin(angle), -Math.cos(angle)].map((part) => Math.round(100 * radius * part) / 100).join(' ');
}

/** An SVG path along the given partitions of a ring with `count` partitions. Adjacent partitions form one arc, so that no seams show. */
export function buildArcsPath(partitions: Iterable<number>, count: number, radius: number): string {
  const all = new Set(partitions);
  const arcTo = (position: number): string => `A${radius} ${radius} 0 0 1 ${pointAt(position / count, radius)}`;
  return [...all]
    .filter((partition) => !all.has(partition - 1))
    .map((start) => {
      let end = start;
      while (all.has(end)) end++;
      // Drawn in two halves, because SVG omits an arc that ends where it starts.
      return `M${pointAt(start / count, radius)}${arcTo((start + end) / 2)}${arcTo(end)}`;
    })
    .join('');
}
