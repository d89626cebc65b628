// Splits a decoded item of DynamoDB, or document of MongoDB, into a key and a value.

import { ALL, type ColumnFlags, findColumn, findKeyColumns, keyOfFields, valueFields } from '../columns.ts';
import { type Fields, RowProblem, type StoreRow } from './store-row.ts';

/**
 * Only the flags give a field a meaning, so fields named `value` or `ttl` are data like any other.
 * @throws RowProblem
 */
export function splitDocument(document: Fields, flags: ColumnFlags): Pick<StoreRow, 'key' | 'value'> {
  const names = Object.keys(document);
  const keys = findKeyColumns(names, flags);
  if ('problem' in keys) throw new RowProblem(keys.problem);
  const key = keyOfFields(document, keys);
  if (typeof key !== 'string') throw new RowProblem(key.problem);
  const { value = ALL } = flags;
  if (value === ALL) return { key, value: { json: JSON.stringify(valueFields(document, keys)) } };
  const name = findColumn(names, value);
  if (name === undefined) throw new RowProblem(`There is no field ${JSON.stringify(value)} for --value.`);
  return { key, value: { json: JSON.stringify(document[name]) } };
}
