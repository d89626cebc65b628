import { MeridianRequestError } from './errors.ts';
import { refusal } from './given-options.ts';
import type { Schema } from './standard-schema.ts';
import type { Entry } from './types.ts';

const ISSUES_SHOWN = 3;
const SUBJECTS = {
  stored: 'The stored value',
  given: 'Nothing was written, because the value',
  readBack:
    'Nothing was written, because the value would be read back as JSON, where dates and bytes are strings. That',
};

/**
 * Returns what the schema makes of a value.
 * @throws MeridianRequestError SCHEMA_MISMATCH
 */
export async function checked<Value>(
  schema: Schema<Value>,
  value: unknown,
  key: string,
  subject: keyof typeof SUBJECTS,
): Promise<Value> {
  if (typeof schema['~standard']?.validate !== 'function')
    throw refusal('schema', '`schema` must be a Standard Schema, as Zod and Valibot make them.');
  const result = await schema['~standard'].validate(value);
  if (!result.issues) return result.value;
  const issues = result.issues.map(({ message, path = [] }) => {
    const where = path.map((part) => String(typeof part === 'object' ? part.key : part)).join('.');
    return where === '' ? message : `${where}: ${message}`;
  });
  throw new MeridianRequestError(
    422,
    'SCHEMA_MISMATCH',
    `${SUBJECTS[subject]} does not fit the schema: ${issues.slice(0, ISSUES_SHOWN).join('; ')}`,
    { key, issues },
  );
}

/** Checks the value of an entry, and its siblings. */
export async function checkedEntry<Value>(
  schema: Schema<Value>,
  entry: Entry<Value>,
  key: string,
): Promise<Entry<Value>> {
  const check = async <Seen extends { readonly value: unknown }>(seen: Seen) => ({
    ...seen,
    value: await checked(schema, seen.value, key, 'stored'),
  });
  return { ...(await check(entry)), ...(entry.siblings && { siblings: await Promise.all(entry.siblings.map(check)) }) };
}
