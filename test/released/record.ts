import { mkdirSync, writeFileSync } from 'node:fs';
import { ERRORS } from '@meridian/core/base/errors';
import { commandLineText, commandsOfToday } from './command-line.ts';
import { metricsInPlainForm } from './metrics.ts';
import { packProgram } from './pack-program.ts';

/** Writes what a node of this checkout offers, and its program, into a directory beside this file; README.md says when. */
const [release, endpoint] = process.argv.slice(2);
if (release === undefined || endpoint === undefined) throw new Error('usage: record.ts VERSION URL-OF-A-NODE');

const directory = new URL(`${release}/`, import.meta.url);
mkdirSync(directory, { recursive: true });
const write = (name: string, text: string): void => writeFileSync(new URL(name, directory), text);
const ask = (path: string): Promise<Response> => fetch(new URL(path, endpoint));

write('openapi.json', JSON.stringify(await (await ask('/openapi.json')).json()));
// Metrics of operations have labels only after an operation.
await ask('/kv/any');
const { store } = (await (await ask('/health')).json()) as { readonly store: { readonly engine: string } };
write(`${store.engine}-metrics.txt`, metricsInPlainForm(await (await ask('/metrics')).text()));
write('command-line.txt', commandLineText(commandsOfToday()));
const errors = Object.entries(ERRORS).map(
  ([code, { status, retry }]) => `${code}: { status: ${status}, retry: ${retry} }\n`,
);
write('errors.yaml', errors.join(''));
await packProgram(new URL('program.tar.gz', directory));
