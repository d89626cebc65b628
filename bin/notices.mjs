// Collects the licence notices of the libraries whose code the build has bundled or copied.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, relative, resolve } from 'node:path';

const root = dirname(import.meta.dirname);
const { resolve: entryOf } = createRequire(join(root, 'packages/server/package.json'));

/**
 * These packages have files that were built from other projects, whose notices they omit. `bin/notices/` has those, for
 * one version of each package, so that an update cannot leave them stale.
 */
const PREBUILT = ['@fastify/swagger-ui', 'lua-redis-wasm'];
const NOTICE_FILE = /^(?!.*\.(?:[cm]?[jt]s|json|map)$).*(?:licen[cs]e|notice|copying|copyright)/i;
const LICENCE_FILE = /^(?!third).*(?:licen[cs]e|copying)/i;
const INTRODUCTION = `Meridian contains code of the packages below. Packages with the same notices share an entry.
Packages that are installed in node_modules have their notices there.`;

const read = (...path) =>
  readFileSync(join(...path), 'utf8')
    .replaceAll('\r\n', '\n')
    .trimEnd();

/** Writes the notices of the bundled `modules` (rolldown's ids), of Swagger UI and of Lua into `folder`. */
export function writeNotices(folder, modules) {
  writeFileSync(
    join(folder, 'THIRD-PARTY-NOTICES.txt'),
    noticesOf([...modules, ...PREBUILT.map((name) => entryOf(name))]),
  );
}

/** Returns the notices of the packages that `modules` belong to, in a fixed order. Throws if one has no licence. */
export function noticesOf(modules) {
  // A module without a file is a helper that rolldown has added.
  const files = modules.map((id) => (id.startsWith('\0') ? entryOf('rolldown') : id));
  const folders = new Set(files.flatMap(packageFolderOf));
  // A minified file, such as that of `glob`, already contains its package's dependencies, so the bundler never sees them.
  const inlined = new Set(files.filter((file) => /\.min\.[cm]?js$/.test(file)).flatMap(packageFolderOf));
  for (const folder of inlined) for (const dependency of dependenciesOf(folder)) inlined.add(dependency);
  const entries = [...new Set([...folders, ...inlined])].map(entryFor).sort((a, b) => (a.title < b.title ? -1 : 1));
  const sections = [...new Set(entries.map(({ text }) => text))].map((text) => {
    const titles = new Set(entries.filter((entry) => entry.text === text).map(({ title }) => title));
    return ['='.repeat(80), ...titles, '', text].join('\n');
  });
  return `${[INTRODUCTION, ...sections].join('\n\n')}\n`;
}

/** The nearest `package.json` would not do, because many packages have further ones in their folders. */
function packageFolderOf(file) {
  const folder = /^.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/.exec(relative(root, file))?.[0];
  return folder ? [resolve(root, folder)] : [];
}

function dependenciesOf(folder) {
  const require = createRequire(join(folder, 'package.json'));
  return Object.keys(JSON.parse(read(folder, 'package.json')).dependencies ?? {}).map((name) => {
    const parent = require.resolve.paths(name).find((path) => existsSync(join(path, name)));
    if (!parent)
      throw new Error(`${folder} may contain code of ${name}, whose licence is unknown: it is not installed.`);
    return join(parent, name);
  });
}

function entryFor(folder) {
  const manifest = JSON.parse(read(folder, 'package.json'));
  const { name, version } = manifest;
  const licence = declaredLicence(manifest);
  const files = readdirSync(folder, { withFileTypes: true })
    .flatMap((file) => (file.isDirectory() ? [] : [file.name]))
    .sort();
  const notices = files.filter((file) => NOTICE_FILE.test(file));
  const texts = notices.map((file) => `--- ${file} ---\n\n${read(folder, file)}`);
  if (!notices.some((file) => LICENCE_FILE.test(file))) {
    const inReadme = readmeLicence(folder, files);
    if (!licence && !inReadme)
      throw new Error(
        `${name} ${version} cannot be bundled: ${folder} has no licence file, and neither its package.json nor its README gives a licence. Remove the package, or use a version that has one.`,
      );
    texts.unshift(withoutFile(manifest, licence), ...(inReadme ? [`--- From its README ---\n\n${inReadme}`] : []));
  }
  if (PREBUILT.includes(name)) texts.push(`--- What this package bundles ---\n\n${supplement(manifest)}`);
  return { title: `${name} ${version} (${licence || 'see the text'})`, text: texts.join('\n\n') };
}

/** Old packages declare an object or a list. The two values that are left out name no licence. */
function declaredLicence({ license, licenses }) {
  const names = [license ?? licenses ?? []].flat().map((entry) => entry.type ?? entry);
  return names.filter((name) => !/^(?:UNLICENSED$|SEE LICEN)/i.test(name)).join(' OR ');
}

function readmeLicence(folder, files) {
  const readme = files.find((file) => /^readme/i.test(file));
  return readme && /(?:^|\n)#+ *licen[cs]e *\n([\s\S]*?)(?=\n#|$)/i.exec(read(folder, readme))?.[1].trim();
}

/** Repeats what the package says about itself. A copyright line is not made up for it. */
function withoutFile({ author, repository }, licence) {
  const facts = [
    ['Licence', licence],
    ['Author', author?.name ?? author],
    ['Source', repository?.url ?? repository],
  ];
  const lines = facts.filter(([, value]) => value).map(([label, value]) => `${label} in package.json: ${value}`);
  return ['The package has no licence file.', ...lines].join('\n');
}

function supplement({ name, version }) {
  const file = `bin/notices/${name.replace('@', '').replace('/', '-')}-${version}.txt`;
  if (existsSync(join(root, file))) return read(root, file);
  throw new Error(
    `${file} is missing. Rename the file of the previous version, and renew its notices from what ${name} ${version} bundles.`,
  );
}
