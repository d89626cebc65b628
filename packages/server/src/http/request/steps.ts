// Parses and validates the `increment` of a partial update. A *step* is an amount to add: `5` has one step for the
// key's number, and `{"items":{"tea":2}}` one for the field `items.tea`.

import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import { JsonError } from '@meridian/core/base/json/scanner';
import { shortenAmount } from '@meridian/core/record/values/amount';
import { PATCH_FIELDS_MAX } from '@meridian/core/record/values/merge-json';
import { JsonPathError, type JsonShape, readJson, truncateForMessage } from '../json/reader.ts';

const NAME_LENGTH_SHOWN = 120;
const EXAMPLE = '{"items":{"tea":2}}';

// Tells the JSON reader to accept objects with any member names, nested to any depth: `otherMembers` is the shape of
// every member that a shape does not list by name. The reader throws `JsonPathError` above `partsMax` members in total.
const nestedObjects: { otherMembers?: JsonShape } = {};
nestedObjects.otherMembers = nestedObjects;
const STEPS: JsonShape = { otherMembers: nestedObjects, partsMax: PATCH_FIELDS_MAX };

/**
 * Parses the step of an increment from raw JSON. An integer that a double represents exactly becomes a number. Any
 * other step stays text, so that it keeps its precision, and is shortened to what nodes can send each other.
 * @throws INVALID_BODY
 */
export function parseIncrementAmount(json: Buffer): number | string {
  if (!/^[-\d]/.test(json.toString('latin1', 0, 1))) {
    const text = json[0] === 0x22 ? ', not a string' : '';
    throw invalidBody(
      `"increment" must be a number${text}, or an object with a number for each field, such as ${EXAMPLE}.`,
    );
  }
  const text = shortenAmount(json.toString('latin1'));
  const step = Number(text);
  return Number.isSafeInteger(step) && significantDigits(text) === significantDigits(String(step)) ? step : text;
}

/**
 * Returns the same digits for `1000`, `1e3` and `1000.0`, but not for `1000.00000000000000001`, which a double rounds
 * to 1000.
 */
function significantDigits(number: string): string {
  return number.replace(/e.*|[-.]/gi, '').replace(/^0+|0+$/g, '');
}

/**
 * Validates the steps of a field increment: a JSON object whose members are numbers, or objects of the same form.
 * Pauses with `yield`.
 * @throws INVALID_BODY, VALUE_TOO_LARGE
 */
export function* checkFieldIncrements(json: Buffer): Generator<void, void> {
  try {
    checkMembers((yield* readJson(json, STEPS)) as object, 'increment');
  } catch (error) {
    if (error instanceof JsonPathError) {
      const detail = `An increment can change at most ${PATCH_FIELDS_MAX} fields at once. Nothing was written.`;
      throw new MeridianError('VALUE_TOO_LARGE', detail, { fieldsMax: PATCH_FIELDS_MAX });
    }
    throw error instanceof JsonError ? invalidBody(`"increment" ${error.message}.`) : error;
  }
}

function checkMembers(steps: object, path: string): void {
  const members = Object.entries(steps);
  if (members.length === 0)
    throw invalidBody(
      `"${truncateForMessage(path, NAME_LENGTH_SHOWN)}" is an empty object. Name the fields to increment, as in ${EXAMPLE}.`,
    );
  for (const [name, step] of members) {
    if (typeof step === 'number') continue;
    const field = truncateForMessage(`${path}.${name}`, NAME_LENGTH_SHOWN);
    if (typeof step !== 'object' || step === null || Array.isArray(step))
      throw invalidBody(`"${field}" must be a number, not ${kindOf(step)}. To set or remove a field, use a "merge".`);
    checkMembers(step, field);
  }
}

function kindOf(value: unknown): string {
  if (typeof value === 'string') return 'a string';
  return Array.isArray(value) ? 'an array' : String(value);
}
