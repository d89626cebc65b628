import { showOperation } from './explain.ts';
import type { Finding } from './finding.ts';
import { valueWrittenBy } from './model.ts';
import { byKey, type Operation } from './operation.ts';

/**
 * Checks that each tag belongs to one value, and each value to one tag, in all responses, including relaxed reads. Every
 * write of the history must have a unique value.
 */
export function checkTags(operations: readonly Operation[]): readonly Finding[] {
  return [...byKey(operations)].flatMap(([key, ofKey]) => checkKey(key, ofKey));
}

interface TaggedValue {
  readonly tag: string;
  readonly value: string;
  readonly operation: Operation;
}

function checkKey(key: string, operations: readonly Operation[]): readonly Finding[] {
  const byTag = new Map<string, TaggedValue>();
  const byValue = new Map<string, TaggedValue>();
  const findings: Finding[] = [];
  const differ = (text: string, one: TaggedValue, other: TaggedValue) => {
    const both = `${showOperation(one.operation)}; ${showOperation(other.operation)}`;
    findings.push({ check: 'tags', key, text: `${text}: ${both}` });
  };
  for (const named of operations.flatMap(taggedValuesOf)) {
    const sameTag = byTag.get(named.tag) ?? named;
    const sameValue = byValue.get(named.value) ?? named;
    byTag.set(named.tag, sameTag);
    byValue.set(named.value, sameValue);
    if (sameTag.value !== named.value) differ(`tag ${named.tag} has two values`, sameTag, named);
    else if (sameValue.tag !== named.tag)
      differ(`${named.value} has the tags ${sameValue.tag} and ${named.tag}`, sameValue, named);
  }
  return findings;
}

function taggedValuesOf(operation: Operation): readonly TaggedValue[] {
  const { f, output, outcome, tag } = operation;
  if (outcome !== 'ok' || tag === undefined) return [];
  const value = f === 'read' || f === 'relaxed-read' ? output : valueWrittenBy(operation);
  return value === null || value === undefined ? [] : [{ tag, value: JSON.stringify(value), operation }];
}
