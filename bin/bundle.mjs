// Builds what the npm package contains: the server, the client as JavaScript with its types, and `meridian/testing`.
import { readFileSync, writeFileSync } from 'node:fs';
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
// For the scripts that run after an install. The build itself runs on the machine's Node, so a failure is left to `setup.mjs`.
linkNode(root);
const server = join(root, 'packages/server');
await writeTesting(join(server, 'dist/testing'));

await import('./bundle-client.mjs');

/** `meridian/testing` imports the client of the package, so that its errors are of the classes that the application knows. */
async function writeTesting(folder) {
  const built = (file) => `../../../client/dist/${file}`;
  const source = 'packages/server/src/testing/index.ts';
  await bundleInto(source, join(folder, 'index.js'), 'esm', { '@meridian/client': built('client/src/index.js') });
  await bundleInto(source, join(folder, 'portable.js'), 'esm', { '@meridian/client': built('portable/index.js') });
  await bundleInto(source, join(folder, 'index.cjs'), 'cjs', { '@meridian/client': built('client.cjs') });
  const types = readFileSync(join(server, 'src/testing/types.ts'), 'utf8').replace(
    '@meridian/client',
    built('client/src/index.js'),
  );
  writeFileSync(join(folder, 'index.d.ts'), `${types}\nexport declare const startCluster: StartCluster;\n`);
}

async function bundleInto(source, file, format, paths) {
  const one = await rolldown({
    input: join(root, source),
    platform: 'node',
    external: Object.keys(paths),
    transform: { target: 'node26' },
  });
  await one.write({ file, format, paths, codeSplitting: false });
  await one.close();
}
