// @module-tag ci

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { isArrayBindingPattern, isElementAccessExpression, isNumericLiteral, type Node } from 'typescript/ast';
import { API, type Type } from 'typescript/sync';
import { expect, it, onTestFinished } from 'vitest';

const SERVER = join(import.meta.dirname, '../../packages/server');
const HANDLES_MESSAGES = /\/src\/(protocol|node|adapters\/(tcp|wan)|observability\/alerts)\//;

/** The type of every message is such a tuple. Lists and the entries of a `Map` are not. */
function isReadonlyTuple(type: Type | undefined): boolean {
  if (type?.isUnionType()) return type.getTypes().some(isReadonlyTuple);
  return type?.isTupleType() === true && type.getTarget().readonly;
}

/** What `node` reads, if it finds a field by a number, or by leaving out two fields in a row. */
function countedIn(node: Node): Node | undefined {
  if (isElementAccessExpression(node) && isNumericLiteral(node.argumentExpression)) return node.expression;
  return isArrayBindingPattern(node) && /[[,]\s*,\s*,/.test(node.getText()) ? node : undefined;
}

/** The places in a project that make their reader count the fields of a tuple. Only the compiler can tell a tuple from a list. */
function countedReads(directory: string, files: RegExp): readonly string[] {
  const api = new API({ cwd: directory });
  onTestFinished(() => api.close());
  const found: string[] = [];
  for (const { program, checker } of api
    .createSnapshot({ openProjects: [join(directory, 'tsconfig.json')] })
    .getProjects()) {
    const names = program.getSourceFileNames().filter((name) => files.test(name) && !name.includes('/node_modules/'));
    expect(names).not.toEqual([]);
    for (const name of names) {
      const visit = (node: Node): void => {
        const read = countedIn(node);
        if (read && isReadonlyTuple(checker.getTypeAtLocation(read)))
          found.push(`${basename(name)}: ${node.getText()}`);
        node.forEachChild(visit);
      };
      program.getSourceFile(name)?.forEachChild(visit);
    }
  }
  return found;
}

it('the fields of messages are read by name', () => {
  expect(countedReads(SERVER, HANDLES_MESSAGES), 'Use a name, as in ping[PING_FIELD.wallMs].').toEqual([]);
});

it('a field that is read by its number is found, and an item of a list is not', () => {
  const directory = mkdtempSync(join(tmpdir(), 'meridian-fields-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'tsconfig.json'), '{ "compilerOptions": { "strict": true, "types": [] } }');
  writeFileSync(
    join(directory, 'sample.ts'),
    `declare const sent: readonly [4, string, number], answer: typeof sent | undefined, keys: readonly string[];
     const KEY = 1;
     const [, key] = sent, [, , count] = sent, [, , third] = keys;
     export const read = [sent[KEY], sent[1], answer?.[2], keys[0]];`,
  );
  expect(countedReads(directory, /sample/)).toEqual([
    'sample.ts: [, , count]',
    'sample.ts: sent[1]',
    'sample.ts: answer?.[2]',
  ]);
});
