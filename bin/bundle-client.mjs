// Builds packages/client/dist: the client for Node as ESM and CommonJS, the portable client, and their types.
import { execFileSync } from 'node:child_process';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { dirname, join } from 'node:path';
import { rolldown } from 'rolldown';
import { noticesOf } from './notices.mjs';

/** The modules that programs can import. `exports` in package.json and in package.mjs publishes them. */
const ENTRIES = ['index', 'client', 'exact-json'];

const root = dirname(import.meta.dirname);
const dist = join(root, 'packages/client/dist');

/** Makes undici's CommonJS fit into a file that any bundler can bundle again, in any format. */
const undiciPlugin = {
  name: 'undici',
  resolveId(name) {
    // `require` does not exist in an ESM bundle, nor does `import.meta.url` in a CommonJS one.
    if (isBuiltin(name)) return `\0builtin:${name}`;
    // Only a `FormData` body needs the first, which would bring in most of undici's `fetch`. `pool.ts` turns off the others.
    return ['../web/fetch/body.js', './client-h2.js', './parser-h1.js'].includes(name) ? '\0unused' : null;
  },
  load(id) {
    if (id.startsWith('\0builtin:'))
      return `module.exports = process.getBuiltinModule('${id.slice('\0builtin:'.length)}');`;
    return id === '\0unused' ? 'module.exports = {};' : null;
  },
};

/**
 * All code goes into one file, which loads several times faster than a file per module. Each entry only re-exports from
 * it, so a class is the same by every path.
 */
const esmIn = (directory) => ({
  dir: join(dist, directory),
  format: 'esm',
  chunkFileNames: 'internal/[name].js',
  minifyInternalExports: false,
  codeSplitting: { groups: [{ name: 'all', test: /./ }] },
});

rmSync(dist, { recursive: true, force: true });
const modules = await bundle(ENTRIES, ['node'], esmIn('client/src'));
writeFileSync(join(dist, 'THIRD-PARTY-NOTICES.txt'), noticesOf(modules));
await bundle(ENTRIES, [], esmIn('portable'));
writeTypes();
// Jest loads only CommonJS by default.
await bundle(['index'], ['node'], { file: join(dist, 'client.cjs'), format: 'cjs', codeSplitting: false });

/** Returns the ids of the bundled modules. The `conditions` choose among the `imports` of the client's package.json. */
async function bundle(entries, conditions, outputOptions) {
  const build = await rolldown({
    input: entries.map((name) => join(root, `packages/client/src/${name}.ts`)),
    platform: 'neutral',
    resolve: { conditionNames: [...conditions, 'default'] },
    plugins: [undiciPlugin],
    transform: { target: 'es2022' },
    preserveEntrySignatures: 'strict',
  });
  const { output } = await build.write(outputOptions);
  await build.close();
  return output.flatMap((chunk) => chunk.moduleIds);
}

function writeTypes() {
  const tsc = join(root, 'node_modules/.bin/tsc');
  if (!existsSync(tsc)) {
    console.error('The development packages are not installed, so the client is built without type declarations.');
    return;
  }
  // `make lint` checks the types. Here a mistake in them must not keep a checkout from running.
  execFileSync(tsc, ['-p', 'packages/client/tsconfig.build.json', '--noCheck', '--emitDeclarationOnly'], {
    cwd: root,
    stdio: 'inherit',
  });
  for (const name of ENTRIES)
    writeFileSync(join(dist, `client/src/${name}.d.ts`), `export * from '../../types/client/src/${name}.js';\n`);
}
