// Compares what two clusters returned, apart from what must differ.

import { inspect } from 'node:util';
import type { Step } from './steps.ts';

/** Signed tokens and ids that contain sequence numbers or times. Later steps use them, which shows whether they agree. */
const OPAQUE = new Set([
  ...['context', 'valueContext', 'cursor', 'id', 'requestId'],
  ...['meridian-context', 'meridian-session', 'meridian-ticket', 'x-request-id'],
]);
/** These say which way a request took, or depend on the length of tokens or on how results were grouped. */
const IGNORED = new Set([
  ...[
    'meridian-forwarded',
    'meridian-receipt',
    'meridian-region',
    'meridian-session-added',
    'receipt',
    'meridian-guess',
    'guess',
    'clock',
    'stalenessMs',
    'elapsedMs',
  ],
  ...[
    'date',
    'content-length',
    'transfer-encoding',
    'cache-control',
    'x-accel-buffering',
    'ms',
    'session',
    'ticket',
    'usedBytes',
  ],
]);
/** A streamed result names the region that served it only if the request went to another. */
const SERVING_REGION = /^response\.body\.\d+\.region$/;
/** The use of a quota includes the metadata of rows, which names the nodes that wrote them. */
const USED_BYTES = /uses \d+ bytes/;
const TIME = /^[+\d]\d{3,6}-\d\d-\d\dT[\d:.]+Z$/;
/** After a restore, versions count on from a thousand times the clock's milliseconds. */
const CLOCK_IN_VERSION = /17\d{11}(?=\d{3})/g;
const STRONG_ETAG = /^"v\d/;
/** Forwarding takes less than this. Two expiry times that a case can cause are further apart. */
const TOLERANCE_MS = 250;
/** A long batch that repeats keys takes many round trips, so its last writes are this much later if it is forwarded. */
const WRITE_TIME_TOLERANCE_MS = 10_000;
/** By command, how much its numeric reply may differ. */
const REDIS_TOLERANCES: Readonly<Record<string, number>> = {
  ttl: 1,
  expiretime: 1,
  pttl: TOLERANCE_MS,
  pexpiretime: TOLERANCE_MS,
};

export function show(value: unknown): string {
  return inspect(value, { depth: 8, maxArrayLength: 8, maxStringLength: 240, breakLength: 200 });
}

/** Describes each place in which two results differ. */
export function differences(one: unknown, other: unknown, path: string, name = ''): readonly string[] {
  if (IGNORED.has(name) || SERVING_REGION.test(path) || Object.is(one, other)) return [];
  if (name === 'version' && withoutClock(one) === withoutClock(other)) return [];
  if (typeof one === 'string' && typeof other === 'string' && areEquivalent(name, one, other)) return [];
  if (!isContainer(one) || !isContainer(other) || one.length !== other.length)
    return [`${path}: ${show(one)} at the holder, but ${show(other)}`];
  const names = new Set([...Object.keys(one), ...Object.keys(other)]);
  return [...names].flatMap((member) => differences(one[member], other[member], `${path}.${member}`, member));
}

/** Like `differences`, but allows for the Redis replies that depend on the time or on chance. */
export function resultDifferences(step: Step, one: unknown, other: unknown): readonly string[] {
  const command = step.kind === 'redis' ? String(step.commands[0]?.[0]) : '';
  const [first, second] = [one, other].map((replies) => (Array.isArray(replies) ? replies[0] : undefined));
  const tolerance = REDIS_TOLERANCES[command];
  if (tolerance && first >= 0 && second >= 0 && Math.abs(Number(first) - Number(second)) <= tolerance) return [];
  if (/^s(?:pop|randmember)$/.test(command) && Array.isArray(first) && Array.isArray(second))
    return differences(first.map(String).toSorted(), second.map(String).toSorted(), 'members');
  if (command === 'scan' && Array.isArray(first) && Array.isArray(second))
    return differences([first[0] === '0', first[1]], [second[0] === '0', second[1]], 'page');
  return differences(one, other, 'response');
}

function isContainer(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null;
}

function withoutClock(version: unknown): string {
  return String(version).replace(CLOCK_IN_VERSION, 'clock');
}

function areEquivalent(name: string, one: string, other: string): boolean {
  if (OPAQUE.has(name)) return one !== '' && other !== '';
  // The ETag of an eventual key is a part of its context.
  if (name === 'etag')
    return STRONG_ETAG.test(one) ? withoutClock(one) === withoutClock(other) : !STRONG_ETAG.test(other);
  if (USED_BYTES.test(one)) return one.replace(USED_BYTES, '') === other.replace(USED_BYTES, '');
  // An error can quote the expiry that the client has read.
  const [parts, otherParts] = [one.split('"'), other.split('"')];
  if (name === 'detail' && parts.length > 1) return differences(parts, otherParts, name).length === 0;
  const toleranceMs = name === 'time' ? WRITE_TIME_TOLERANCE_MS : TOLERANCE_MS;
  return TIME.test(one) && Math.abs(Date.parse(one) - Date.parse(other)) <= toleranceMs;
}
