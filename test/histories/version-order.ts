import { isObservation } from './model.ts';
import type { Operation } from './operation.ts';

/** The version in a register's entity tag. Tags of other records have none, nor has a deleted key once it is removed. */
export function versionOf(tag: string | undefined): number | undefined {
  const version = /^"?v([1-9]\d*)\./.exec(tag ?? '')?.[1];
  return version === undefined ? undefined : Number(version);
}

/**
 * For each operation the index of another one that took effect before it, if the responses say so: each change of a register has a higher
 * version than those before it. That is the change with the next lower version.
 */
export function changesBefore(operations: readonly Operation[]): readonly (number | undefined)[] {
  const changes = operations
    .map((operation, index) => ({ index, isChange: !isObservation(operation), version: versionOf(operation.tag) }))
    .filter(({ isChange, version }) => isChange && version !== undefined)
    .sort((one, other) => (one.version as number) - (other.version as number));
  const before = new Array<number | undefined>(operations.length).fill(undefined);
  for (const [at, { index }] of changes.entries()) before[index] = changes[at - 1]?.index;
  return before;
}
