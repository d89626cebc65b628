// Builds what the npm package contains: the server, the client as JavaScript with its types, and `meridian/testing`.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { rolldown } from 'rolldown';
import { linkNode } from './link-node.mjs';
import { thisMachine, whyUnsupported } from './platform.mjs';

// Other unsupported systems can still build the client, for an install from a git URL.
if (process.platform === 'win32') {
  console.error(whyUnsupported(thisMachine()));
  process.exit(1);
}
await import('./bundle-server.mjs');

const root = dirname(import.meta.dirname);
// For the scripts that run after an install. The build itself needs only Node 20, so a failure is left to `setup.mjs`.
linkNode(root);
const server = join(root, 'packages/server');
await writeTesting(join(server, 'dist/testing'));

const client = join(root, 'packages/client');
const clientDist = join(client, 'dist');
/** The modules that programs can import. `exports` in package.json and in package.mjs publishes them. */
const ENTRIES = ['index', 'client', 'exact-json'];
rmSync(clientDist, { recursive: true, force: true });
const tsc = join(root, 'node_modules/.bin/tsc');
if (existsSync(tsc)) {
  // `make lint` checks the types. Here a mistake in them must not keep a checkout from running.
  execFileSync(tsc, ['-p', 'packages/client/tsconfig.build.json', '--noCheck', '--emitDeclarationOnly'], {
    cwd: root,
    stdio: 'inherit',
  });
  mkdirSync(join(clientDist, 'client/src'), { recursive: true });
  for (const name of ENTRIES)
    writeFileSync(join(clientDist, `client/src/${name}.d.ts`), `export * from '../../types/client/src/${name}.js';\n`);
} else {
  console.error('The development packages are not installed, so the client is built without type declarations.');
}
await bundleClient('client/src', {});
await bundleClient('portable', { './node-network.ts': './no-node-network.ts' });
// Jest loads only CommonJS by default.
await bundleInto('packages/client/src/index.ts', join(root, 'packages/client/dist/client.cjs'), 'cjs');

/**
 * All code goes into one file, which loads several times faster than a file per module. Each module that programs can import only
 * re-exports from it, so a class is the same by every path.
 */
async function bundleClient(directory, alias) {
  const one = await rolldown({
    input: ENTRIES.map((name) => join(client, `src/${name}.ts`)),
    platform: 'neutral',
    resolve: { alias },
    transform: { target: 'es2022' },
    preserveEntrySignatures: 'strict',
  });
  await one.write({
    dir: join(clientDist, directory),
    format: 'esm',
    chunkFileNames: 'internal/[name].js',
    minifyInternalExports: false,
    codeSplitting: { groups: [{ name: 'all', test: /./ }] },
  });
  await one.close();
}

/** `meridian/testing` imports the client of the package, so that its errors are of the classes that the application knows. */
async function writeTesting(folder) {
  const built = (file) => `../../../client/dist/${file}`;
  const source = 'packages/server/src/testing/index.ts';
  await bundleInto(source, join(folder, 'index.js'), 'esm', { '@meridian/client': built('client/src/index.js') });
  await bundleInto(source, join(folder, 'index.cjs'), 'cjs', { '@meridian/client': built('client.cjs') });
  const types = readFileSync(join(server, 'src/testing/types.ts'), 'utf8').replace(
    '@meridian/client',
    built('client/src/index.js'),
  );
  writeFileSync(join(folder, 'index.d.ts'), `${types}\nexport declare const startCluster: StartCluster;\n`);
}

async function bundleInto(source, file, format, paths = {}) {
  const one = await rolldown({
    input: join(root, source),
    platform: 'node',
    external: Object.keys(paths),
    transform: { target: 'node20' },
  });
  await one.write({ file, format, paths, codeSplitting: false });
  await one.close();
}
