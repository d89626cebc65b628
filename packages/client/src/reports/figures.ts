// Formats counts, sizes, durations and lists for display in the CLI and the console.

/** Shown for `null` and `undefined`. */
const UNKNOWN = '–';
const countFormat = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });

export function countText(count: number | null | undefined): string {
  return count === null || count === undefined ? UNKNOWN : countFormat.format(count);
}

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

export function bytesText(bytes: number | null | undefined): string {
  if (bytes === null || bytes === undefined) return UNKNOWN;
  const unitIndex = Math.min(UNITS.length - 1, Math.max(0, Math.floor(Math.log2(Math.max(1, bytes)) / 10)));
  const amount = bytes / 1_024 ** unitIndex;
  return `${unitIndex > 0 && amount < 10 ? amount.toFixed(1) : Math.round(amount)} ${UNITS[unitIndex]}`;
}

export function durationText(ms: number | null | undefined): string {
  if (ms === null || ms === undefined) return UNKNOWN;
  if (ms < 10 && !Number.isInteger(ms)) return `${ms.toFixed(1)} ms`;
  if (ms < 1_000) return `${Math.round(ms)} ms`;
  if (ms < 10_000) return `${(ms / 1_000).toFixed(1)} s`;
  const seconds = Math.round(ms / 1_000);
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3_600) return `${Math.floor(seconds / 60)} min ${String(seconds % 60).padStart(2, '0')} s`;
  if (seconds < 86_400)
    return `${Math.floor(seconds / 3_600)} h ${String(Math.floor((seconds % 3_600) / 60)).padStart(2, '0')} min`;
  const hours = Math.floor((seconds % 86_400) / 3_600);
  return `${Math.floor(seconds / 86_400)} d${hours === 0 ? '' : ` ${hours} h`}`;
}

/** For example `2026-11-23 03:00 UTC`. */
export function momentText(iso: string): string {
  return `${iso.slice(0, 16).replace('T', ' ')} UTC`;
}

/** For example `50.1°N 8.7°E`. */
export function coordinatesText(latitude: number, longitude: number): string {
  const part = (degrees: number, positive: string, negative: string) =>
    `${Math.abs(degrees).toFixed(1)}°${degrees < 0 ? negative : positive}`;
  return `${part(latitude, 'N', 'S')} ${part(longitude, 'E', 'W')}`;
}

/** For example `92%`. Rounded down, so that `100%` means that no read missed. */
export function hitRateText({ reads, hits }: { readonly reads: number; readonly hits: number }): string {
  return reads === 0 ? 'no reads' : `${Math.floor((100 * hits) / reads)}%`;
}

export function plural(count: number, one: string, many = `${one}s`): string {
  return `${countText(count)} ${count === 1 ? one : many}`;
}

/** For example `a, b and 3 more`. */
export function namesText(names: readonly string[], shownMax: number): string {
  const hiddenCount = names.length - shownMax;
  return names.slice(0, shownMax).join(', ') + (hiddenCount > 0 ? ` and ${hiddenCount} more` : '');
}

const FIELDS_NAMED_MAX = 10;

/** Lists fields by their paths, as in `the fields items.tea and "a b"`. A long list is truncated. */
export function fieldsText(paths: readonly (readonly string[])[]): string {
  const nameText = (name: string): string => (/^[\p{L}\p{N}_-]+$/u.test(name) ? name : JSON.stringify(name));
  const shownPaths = paths.slice(0, FIELDS_NAMED_MAX).map((path) => path.map(nameText).join('.'));
  const last =
    paths.length > shownPaths.length ? `${countText(paths.length - shownPaths.length)} more` : shownPaths.pop();
  return shownPaths.length === 0 ? `the field ${last}` : `the fields ${shownPaths.join(', ')} and ${last}`;
}
