// Prepares a clone for `make`, `npm start` and `npm test`, and does only what is still missing: it installs the packages,
// links their Node, and builds. `--demo` does without the development packages, but also renews an outdated build.
// This runs on the machine's Node before anything is installed, and must not depend on install scripts.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { linkNode } from './link-node.mjs';
import { NODE_PACKAGES, thisMachine, whyUnsupported } from './platform.mjs';

const BUILT_LAST = 'packages/client/dist/client.cjs';

const unsupported = whyUnsupported(thisMachine());
if (unsupported) fail(unsupported);

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const isForDemo = process.argv.includes('--demo');
const nodePackage = NODE_PACKAGES[`${process.platform}-${process.arch}`];

const mustInstall = !isInstalled();
if (mustInstall) install();
const nodeFailure = linkNode(process.cwd());
if (nodeFailure) fail(nodeFailure);
if (mustInstall || !existsSync(BUILT_LAST) || (isForDemo && isBuildOutdated())) {
  console.error('Building Meridian.');
  npm('run', '--silent', 'build');
}

/** Compares versions rather than timestamps, so that it does not matter which command installed the packages. */
function isInstalled() {
  const read = (file) => (existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {});
  return Object.entries(read('package-lock.json').packages).every(([path, locked]) => {
    if (locked.link) return existsSync(path);
    if (!path.includes('node_modules/')) return true;
    if (locked.optional && path !== `node_modules/${nodePackage}`) return true;
    if ((locked.dev || locked.devOptional) && isForDemo) return true;
    // npm drops a leading v and build metadata from the versions that it locks.
    return read(join(path, 'package.json')).version?.replace(/^v|\+.*/g, '') === locked.version;
  });
}

/** As after a `git pull`. `bin/meridian` would run the new sources, but programs would import the old client. */
function isBuildOutdated() {
  return spawnSync(`find packages/*/src package-lock.json -cnewer ${BUILT_LAST}`, { shell: true }).stdout.length > 0;
}

function install() {
  console.error('Installing packages with npm. This takes about a minute.');
  const groups = isForDemo ? ['optional'] : ['optional', 'dev'];
  npm('ci', '--loglevel=error', '--ignore-scripts', ...groups.map((group) => `--include=${group}`));
}

/** npm itself runs on the machine's Node, because `npm ci` deletes that of the clone. */
function npm(...args) {
  const own = join(process.cwd(), 'node_modules/.bin');
  const directories = process.env.PATH.split(delimiter).filter((directory) => directory !== own);
  const env = { ...process.env, PATH: directories.join(delimiter) };
  const { status, error } = spawnSync('npm', args, { env, stdio: ['ignore', process.stderr, process.stderr] });
  if (error) fail(`npm does not start (${error.code}). Install Node.js 26.10 or newer, with npm.`);
  if (status !== 0) fail(`"npm ${args.join(' ')}" failed.`);
}

function fail(message) {
  console.error(message);
  process.exit(1);
}
