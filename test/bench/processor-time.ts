import { readdirSync, readFileSync } from 'node:fs';

/** Linux reports CPU time in hundredths of a second on all machines. */
const TICKS_PER_SECOND = 100;
/** Indexes of the fields in /proc/<pid>/stat after the name in parentheses. */
const PARENT_AT = 1;
const USER_AT = 11;
const SYSTEM_AT = 12;
const ENDED_CHILDREN_USER_AT = 13;
const ENDED_CHILDREN_SYSTEM_AT = 14;

/** The CPU seconds that a process has used in all threads. `undefined` if the system does not report it. */
export function processorSeconds(pid: number): number | undefined {
  const fields = statOf(pid);
  return fields && secondsIn(fields, USER_AT, SYSTEM_AT);
}

/** Includes its running and its ended children, such as the sessions of PostgreSQL. */
export function processorSecondsWithChildren(pid: number): number | undefined {
  const own = statOf(pid);
  if (!own) return undefined;
  let seconds = secondsIn(own, USER_AT, SYSTEM_AT, ENDED_CHILDREN_USER_AT, ENDED_CHILDREN_SYSTEM_AT);
  for (const name of readdirSync('/proc')) {
    const fields = /^\d+$/.test(name) ? statOf(Number(name)) : undefined;
    if (fields?.[PARENT_AT] === `${pid}`) seconds += secondsIn(fields, USER_AT, SYSTEM_AT);
  }
  return seconds;
}

function statOf(pid: number): readonly string[] | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  } catch {
    return undefined;
  }
}

function secondsIn(fields: readonly string[], ...indexes: readonly number[]): number {
  return indexes.reduce((ticks, at) => ticks + Number(fields[at]), 0) / TICKS_PER_SECOND;
}
