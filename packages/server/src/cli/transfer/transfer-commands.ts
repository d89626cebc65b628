// Defines the `import` and `export` commands.

import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Dependencies } from '../dependencies.ts';
import { addKeyOptions, formatExamples } from '../input/options.ts';

export function addTransferCommands(root: Command, dependencies: Dependencies): void {
  addKeyOptions(
    root
      .command('import')
      .argument(
        '[FILE...]',
        'JSON or CSV files, optionally gzipped; stdin if omitted or -. Or a running server: redis://HOST:PORT[/DB], etcd://HOST:PORT[?prefix=TEXT]',
      )
      .summary('write many keys from JSON, CSV, Redis or etcd')
      .description(
        'Writes a value for each input row: newline-delimited JSON, a JSON array, or CSV with a header. JSON rows are objects with "key", "value" and an optional "ttl" or "expiresAt", as printed by export and list --values --json. Text also has a "contentType", and binary values are base64 with "encoding":"base64". Expired rows are skipped. CSV has the columns key, value, and ttl or expiresAt. Without a value column, the value is an object of all other columns. Exports of DynamoDB, MongoDB, Consul, etcd and Cloudflare KV are decoded. A key that occurs twice fails the import before its first write. A source server is only read: the command reports unsupported keys, copies the rest, and compares both sides. It resumes after an interruption.',
      ),
  )
    .option('--prefix <TEXT>', 'prepend this prefix to every key')
    .option(
      '--key <COLUMN>',
      'the column or JSON field that holds the key; repeat it to join several with / (default: key)',
      (column: string, earlier: readonly string[] | undefined) => [...(earlier ?? []), column],
    )
    .option(
      '--value <COLUMN>',
      'the column or JSON field that holds the value, or "all" for an object of all but the key (default: value)',
      singleValueColumn,
    )
    .option('--last-wins', 'if a key occurs more than once, import its last row')
    .addOption(
      new Option('--format <NAME>', 'the format of the files, if it is not detected').choices([
        'json',
        'csv',
        'dynamodb',
        'mongodb',
        'consul',
        'etcd',
        'cloudflare',
      ]),
    )
    .option('--ttl-attribute <NAME>', "DynamoDB: the attribute that holds an item's expiry time")
    .option('--detect-types', 'CSV: store numbers, true and false as JSON, not as text')
    .option('--separator <TEXT>', 'CSV: the character between cells, if it is not detected')
    .option(
      '--encoding <NAME>',
      'the character encoding of a file that is not UTF-8 and has no byte order mark, such as windows-1252',
    )
    .option('--if-absent', 'from a file: keep keys that have a value, name them, and then exit with 1')
    .option('--errors <FILE>', 'write the rows that fail to this file, with the reasons; import can read it')
    .option('--skip-unmovable', 'from Redis or etcd: skip keys that cannot be migrated')
    .option('--replace', 'from Redis or etcd: overwrite existing keys')
    .option('--prune', 'from Redis or etcd: first list and delete keys under --prefix that the source lacks')
    .option('--yes', 'skip the confirmation prompt of --prune; required in scripts to delete more than 90% of the keys')
    .option('--dry-run', 'from Redis or etcd: only report unsupported keys, and what --prune would delete')
    .option('--in-flight <COUNT>', 'how many batches to send at once', '4')
    .option('--json', 'print the summary as JSON')
    .addHelpText(
      'after',
      `${formatExamples(
        'meridian import cities.ndjson --namespace places',
        'meridian import customers.csv --key id --prefix customer:',
        'meridian import data/*.json.gz --key customer --key order --ttl-attribute expires',
        'meridian import redis://127.0.0.1:6379 --namespace sessions',
        'meridian import dump.json.gz --errors failed.ndjson',
      )}\n\nIf rows fail, the others are still written, and the exit code is 1.`,
    )
    .action(async (files: readonly string[], flags) =>
      (await import('./import.ts')).importRows(files, flags, dependencies),
    );

  addKeyOptions(
    root
      .command('export')
      .argument('[FILE]', 'the output file; stdout if omitted or -')
      .summary('read all keys as newline-delimited JSON')
      .description(
        'Writes all keys and values as rows that import can read. The file gets its final name only when complete. Fails if the node lags behind other replicas, unless --consistency is given. An export is not a snapshot: it may include only some concurrent writes.',
      ),
  )
    .option('--prefix <TEXT>', 'only keys with this prefix')
    .option('--json', 'print the summary as JSON (with a FILE)')
    .addHelpText(
      'after',
      formatExamples('meridian export backup.ndjson', 'meridian export --prefix cart: | gzip > carts.ndjson.gz'),
    )
    .action(async (file: string | undefined, flags) =>
      (await import('./export.ts')).exportRows(file, flags, dependencies),
    );
}

/** `--key` can be repeated, so a user may expect the same here, and would lose the earlier columns. */
function singleValueColumn(column: string, earlier: string | undefined): string {
  if (earlier !== undefined)
    throw new InvalidArgumentError('Give --value once. To keep several columns, use --value all.');
  return column;
}
