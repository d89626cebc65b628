// Builds the packages that users install, as tarballs in dist/: the server with its command line and the TypeScript
// client, and the client alone.
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const root = dirname(import.meta.dirname);
const target = join(root, 'dist');
const client = join(root, 'packages/client');
const run = (folder, command, ...args) =>
  execFileSync(command, args, { cwd: folder, stdio: ['ignore', 'pipe', 'inherit'], encoding: 'utf8' });
/** Returns the path of the new tarball. */
const pack = (folder, ...options) =>
  join(target, run(folder, 'npm', 'pack', '--silent', '--pack-destination', target, ...options).trim());

rmSync(target, { recursive: true, force: true });
mkdirSync(target);
run(root, 'node', 'bin/bundle.mjs');
const whole = pack(root, '--ignore-scripts');

const compiled = join(client, 'dist');
const { name, version, license, type } = JSON.parse(readFileSync(join(client, 'package.json'), 'utf8'));
/** Other runtimes get the build without Node's transport. Jest with jsdom matches `browser` too, but needs CommonJS. */
function portable(name) {
  const file = `./portable/${name}.js`;
  const imported = { import: file };
  return { bun: file, deno: file, browser: imported, workerd: imported, 'edge-light': imported };
}
const subpath = (name) => ({
  types: `./client/src/${name}.d.ts`,
  ...portable(name),
  default: `./client/src/${name}.js`,
});
const manifest = {
  name,
  version,
  description: 'A client for Meridian, for Node, browsers, Deno and Bun',
  license,
  type,
  sideEffects: false,
  engines: { node: '>=26.10' },
  // For tools that do not support `exports`.
  main: './client/src/index.js',
  types: './client/src/index.d.ts',
  exports: {
    '.': {
      types: './client/src/index.d.ts',
      ...portable('index'),
      'module-sync': './client/src/index.js',
      require: './client.cjs',
      default: './client/src/index.js',
    },
    './client': subpath('client'),
    './exact-json': subpath('exact-json'),
  },
};
writeFileSync(join(compiled, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`);
copyFileSync(join(root, 'LICENSE'), join(compiled, 'LICENSE'));
copyFileSync(join(client, 'README.md'), join(compiled, 'README.md'));
const alone = pack(compiled);

process.stdout.write(`The server, its command line and the client:
  npm install '${whole}'
The client alone:
  npm install '${alone}'
`);
