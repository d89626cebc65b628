// The errors of `update`. Each says what to write instead.

import { MeridianRequestError } from '../api/errors.ts';
import type { SiblingSeen } from '../api/types.ts';

function invalidUse(key: string, problem: string, advice: string): MeridianRequestError {
  return new MeridianRequestError(400, 'INVALID_PARAMETER', `${problem} Nothing was written. ${advice}`, { key });
}

export function needsChoice(key: string): MeridianRequestError {
  return invalidUse(
    key,
    'In an eventual namespace, `update` must know what to do if two regions update a key at once.',
    "Pass one of these to the call or to the client: `merge: 'fields'` keeps the changes of different fields; `merge: (values) => ...` combines the concurrent values; `whole: true` keeps them all, and fails until you resolve them. In a strong namespace, updates run one after another, and need none.",
  );
}

export function twoChoices(key: string): MeridianRequestError {
  return invalidUse(key, "`whole: true` contradicts `merge: 'fields'`.", 'Pass one of them.');
}

export function siblingsUnderLww(key: string, option: string): MeridianRequestError {
  return invalidUse(
    key,
    `This namespace keeps only the last of concurrent values (\`lww\`), so ${option} would never get the others.`,
    "Use `merge: 'fields'`, or a namespace that keeps siblings or is strong. To let the later region win, `put` with the result of `read`.",
  );
}

export function createNeedsFields(key: string): MeridianRequestError {
  return invalidUse(
    key,
    'A write of the whole value would outlive a delete in another region, despite `create: false`.',
    "Leave out `create: false`, or use a strong namespace. `merge: 'fields'` takes it too, but suits only fields that do not depend on each other.",
  );
}

/** `what` completes the sentence "... cannot". */
export function notByFields(key: string, what: string): MeridianRequestError {
  return invalidUse(
    key,
    `\`merge: 'fields'\` cannot ${what}.`,
    'Pass a function as `merge`, or `whole: true`. To add to a number, use `increment`.',
  );
}

export function mergedToUndefined(key: string): MeridianRequestError {
  return invalidUse(key, 'The function `merge` returned undefined.', 'It must return the merged value.');
}

export function unresolvedConflict(key: string, siblings: readonly SiblingSeen[]): MeridianRequestError {
  const detail = `The key has ${siblings.length} concurrent values, which are in \`error.siblings\`, and this update would overwrite what it has not seen. Nothing was written. Call \`update\` with \`merge: (values) => ...\`, which combines them.`;
  return Object.assign(new MeridianRequestError(409, 'UNRESOLVED_CONFLICT', detail, { key }), { siblings });
}

export function notFound(key: string): MeridianRequestError {
  const detail = 'The key has no value, and `update` was called with `create: false`. Nothing was written.';
  return new MeridianRequestError(404, 'KEY_NOT_FOUND', detail, { key });
}

export function deletedMeanwhile(key: string): MeridianRequestError {
  const detail =
    'The key was deleted during `update`. Nothing was written. To create it again in that case, pass `create: true`.';
  return new MeridianRequestError(404, 'KEY_NOT_FOUND', detail, { key });
}

export function contention(key: string, retriedMs: number, requestId: string | undefined): MeridianRequestError {
  const detail = `Concurrent writes changed the key during each try of \`update\`, for ${retriedMs / 1_000} seconds. Nothing was written. For a hot key, use \`increment\` or \`merge\`.`;
  return new MeridianRequestError(412, 'CONDITION_FAILED', detail, { key }, undefined, requestId);
}
