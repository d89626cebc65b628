import { type Demo, REGIONS } from './demo.ts';

/** Matches the output that a page shows. `...` stands for any text within a line, and columns may have any width. */
export function patternOf(shown: string): RegExp {
  const parts = shown.split('...').map((part) => part.replace(/[^\w\s]/g, '\\$&').replace(/ {2,}/g, ' +'));
  return new RegExp(`^${parts.join('.+')}$`);
}

/** Points an example at a test's demo instead of the default ports. */
export const withPortsOf = (demo: Demo, script: string): string =>
  REGIONS.reduce((all, region, at) => all.replaceAll(`http://127.0.0.1:${8001 + at}`, demo.urls[region]), script);
