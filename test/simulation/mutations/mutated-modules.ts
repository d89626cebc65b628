import { readFileSync } from 'node:fs';
import { registerHooks, stripTypeScriptTypes } from 'node:module';
import { applyEdit, ROOT, sourceOf } from './source-edits.ts';
import { MUTATIONS } from './table.ts';

const MARK = '?mutation=';
const sources = new Map<string, string>();
/** The modules that import each module. */
const importers = new Map<string, Set<string>>();
/** By mutation: the modules that it changes, and all that import these. */
const affected = new Map<string, ReadonlySet<string>>();

/**
 * Imports a module of this repository with a mutation applied. Modules that do not depend on the changed ones are shared between
 * mutations, so that one process can run many. `path` is relative to the root of the repository.
 */
export async function importMutated(path: string, mutation: string): Promise<Readonly<Record<string, unknown>>> {
  // Shows which module imports which.
  await import(ROOT + path);
  const changed = dependents(MUTATIONS[mutation]?.edits.map(({ file }) => ROOT + file) ?? []);
  if (!changed.has(ROOT + path))
    throw new Error(`${path} does not import what ${mutation} changes, or was loaded before these hooks`);
  affected.set(mutation, changed);
  return import(`${ROOT}${path}${MARK}${mutation}`);
}

function dependents(changed: readonly string[]): ReadonlySet<string> {
  const found = new Set(changed);
  for (const url of found) for (const importer of importers.get(url) ?? []) found.add(importer);
  return found;
}

/** Each mutation loads hundreds of unchanged modules anew, and taking the types out would be most of that work. */
function withoutTypes(url: string): string {
  const source = sources.get(url) ?? stripTypeScriptTypes(readFileSync(new URL(url), 'utf8'));
  sources.set(url, source);
  return source;
}

registerHooks({
  resolve(specifier, context, next) {
    const resolved = next(specifier, context);
    const [importer = '', mutation] = context.parentURL?.split(MARK) ?? [];
    if (!resolved.url.startsWith(ROOT) || resolved.url.includes(MARK)) return resolved;
    if (mutation === undefined) {
      const known = importers.get(resolved.url) ?? new Set();
      importers.set(resolved.url, known.add(importer));
      return resolved;
    }
    return affected.get(mutation)?.has(resolved.url)
      ? { ...resolved, url: `${resolved.url}${MARK}${mutation}` }
      : resolved;
  },
  load(url, context, next) {
    const [file, mutation = ''] = url.split(MARK);
    const edits = MUTATIONS[mutation]?.edits.filter((edit) => ROOT + edit.file === file) ?? [];
    const [first] = edits;
    if (mutation === '') return next(url, context);
    if (!first) return { format: 'module', source: withoutTypes(file as string), shortCircuit: true };
    return { format: 'module-typescript', source: edits.reduce(applyEdit, sourceOf(first)), shortCircuit: true };
  },
});
