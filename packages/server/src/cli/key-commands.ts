import type { Command } from 'commander';
import type { Dependencies } from './dependencies.ts';
import {
  addExplainOption,
  addKeyOptions,
  addReceiptOption,
  addWatchOptions,
  addWriteOptions,
  examples,
} from './options.ts';

const MAX_STALENESS = [
  '--max-staleness <TIME>',
  'see all writes that are older than this, such as 5s, and read nearby if that allows it',
] as const;

export function addKeyCommands(root: Command, dependencies: Dependencies): void {
  addExplainOption(
    addKeyOptions(
      root
        .command('get')
        .argument('<KEY>')
        .summary('print a value')
        .description('Prints the value of a key: formatted on a terminal, and the exact bytes if the output is piped.'),
    ),
  )
    .option(...MAX_STALENESS)
    .option('--json', 'print the value with its siblings, context, entity tag, region and time as JSON')
    .addHelpText(
      'after',
      examples(
        'meridian get cart:7',
        'meridian get photo:1 > photo.png',
        'meridian get cart:7 --consistency quorum --receipt --json',
        'meridian get cart:7 --consistency strong --explain',
      ),
    )
    .action(async (key: string, flags) => (await import('./commands/get.ts')).get(key, flags, dependencies));

  addWriteOptions(
    root
      .command('put')
      .argument('<KEY>')
      .argument('[VALUE]', 'the value, or - to read it from stdin')
      .summary('write a value')
      .description(
        'Writes a value. VALUE is stored as JSON if it is valid JSON, and as text otherwise. A file with other content is stored as bytes.',
      ),
  )
    .option('--file <FILE>', 'read the value from a file')
    .option('--type <TYPE>', 'store the exact bytes, with this media type')
    .option(
      '--ttl <SECONDS>',
      'expire the value after this time: seconds, or 5m, 12h, 7d; null for never, whatever the default of the namespace',
    )
    .option('--context <CONTEXT>', 'replace only the versions that were read with this context')
    .option('--create', 'fail if the key has a value (exit code 4)')
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      examples(
        `meridian put cart:7 '{"items":3}'`,
        'meridian put note hello',
        'meridian put photo:1 --file photo.png --type image/png',
        'date | meridian put now - --ttl 60',
        'meridian put balance 90 --namespace bank --if-match "$tag"',
      ),
    )
    .action(async (key: string, value: string | undefined, flags) =>
      (await import('./commands/put.ts')).put(key, value, flags, dependencies),
    );

  addWriteOptions(
    root
      .command('delete')
      .alias('del')
      .argument('[KEY...]')
      .summary('delete keys')
      .description('Deletes keys. The exit code is 3 if one of them had no value.'),
  )
    .option('--context <CONTEXT>', 'delete only the versions that were read with this context (one key only)')
    .option('--prefix <PREFIX>', 'delete all keys that begin with this; asks first, unless there is --yes')
    .option('--yes', 'do not ask')
    .option('--json', 'print one JSON object for each key, or for the prefix')
    .addHelpText('after', examples('meridian delete cart:7', 'meridian delete a b c', 'meridian delete --prefix cart:'))
    .action(async (keys: string[], flags) => (await import('./commands/delete.ts')).remove(keys, flags, dependencies));

  addReceiptOption(
    addKeyOptions(
      root
        .command('list')
        .alias('ls')
        .argument('[PREFIX]', 'only keys that begin with this text, like --prefix')
        .summary('list keys')
        .description('Lists keys, sorted by their UTF-8 bytes.'),
    ),
  )
    .option('--prefix <TEXT>', 'only keys that begin with this text')
    .option('--start <KEY>', 'start at this key')
    .option('--end <KEY>', 'stop before this key')
    .option('--limit <COUNT>', 'list at most this many keys')
    .option('--reverse', 'list the last keys first')
    .option('--conflicts', 'only keys with concurrent values, or an overruled delete or removal')
    .option('--values', 'print values too')
    .option(...MAX_STALENESS)
    .option('--json', 'print one JSON object for each key')
    .addHelpText(
      'after',
      examples(
        'meridian list cart: --limit 20',
        'meridian list order: --reverse --limit 10',
        'meridian list --values',
        'meridian list --json | jq -r .key',
      ),
    )
    .action(async (prefix: string | undefined, flags) =>
      (await import('./commands/list.ts')).list(prefix, flags, dependencies),
    );

  addWatchOptions(
    root
      .command('watch')
      .argument('[PREFIX]', 'only keys that begin with this text')
      .summary('print keys as they change')
      .description(
        'Prints the keys and their values, and then each change, until it is stopped. It connects again by itself.',
      ),
  )
    .option('--key <KEY>', 'only this key')
    .option('--cursor <CURSOR>', 'resume from the cursor of an event of --json, or from "now" without the present keys')
    .option('--no-values', 'print only the keys')
    .option('--json', 'print one JSON object for each event')
    .addHelpText(
      'after',
      examples(
        'meridian watch flags/',
        'meridian watch --key config --cursor now',
        "meridian watch order: --json | jq 'select(.key)'",
      ),
    )
    .action(async (prefix: string | undefined, flags) =>
      (await import('./commands/watch.ts')).watch(prefix, flags, dependencies),
    );

  addKeyOptions(
    root
      .command('import')
      .argument(
        '[FILE]',
        'JSON or CSV, may be gzipped; without it, or with -, stdin is read. Or a running server: redis://HOST:PORT[/DB], etcd://HOST:PORT[?prefix=TEXT]',
      )
      .summary('write many keys from JSON, CSV, Redis or etcd')
      .description(
        'Writes a value for each row of the input: newline-delimited JSON, a JSON array, or CSV with a header. JSON rows are objects with "key", "value" and an optional "ttl" or "expiresAt", as export and list --values --json print them. Text has a "contentType" too, and other bytes are base64 with "encoding":"base64". Rows whose time has passed are left out. CSV has the columns key, value, and ttl or expiresAt. Without a value column, the value is an object of all other columns. A server is only read: the command says what cannot move, copies the rest, and compares both sides. After an interruption it goes on where it was.',
      ),
  )
    .option('--prefix <TEXT>', 'add this text before every key')
    .option('--key <COLUMN>', 'the column or JSON field that holds the key (default: key)')
    .option(
      '--value <COLUMN>',
      'the column or JSON field that holds the value, or "all" for an object of all but the key (default: value)',
    )
    .option('--detect-types', 'CSV: store numbers, true and false as JSON, not as text')
    .option('--separator <TEXT>', 'CSV: the character between cells, if it is not detected')
    .option('--encoding <NAME>', 'the character encoding of a file that is not Unicode, such as windows-1252')
    .option('--errors <FILE>', 'write the rows that fail to this file, with the reasons; import can read it')
    .option('--skip-unmovable', 'servers: copy the other keys if some cannot move')
    .option('--replace', 'servers: overwrite keys that Meridian has already')
    .option('--prune', 'servers: first name and delete the keys under --prefix that only Meridian has')
    .option('--yes', 'do not ask before --prune deletes; a script needs it to delete more than 90% of the keys')
    .option('--dry-run', 'servers: only say what cannot move, and what --prune would delete')
    .option('--in-flight <COUNT>', 'how many batches to send at once', '4')
    .option('--json', 'print the summary as JSON')
    .addHelpText(
      'after',
      `${examples(
        'meridian import cities.ndjson --namespace places',
        'meridian import customers.csv --key id --prefix customer:',
        'meridian import redis://127.0.0.1:6379 --namespace sessions',
        'meridian import dump.json.gz --errors failed.ndjson',
      )}\n\nIf rows fail, the others are still written, and the exit code is 1.`,
    )
    .action(async (file: string | undefined, flags) =>
      (await import('./commands/import.ts')).importRows(file, flags, dependencies),
    );

  addKeyOptions(
    root
      .command('export')
      .argument('[FILE]', 'the file to write; without it, or with -, rows go to stdout')
      .summary('read all keys as newline-delimited JSON')
      .description(
        'Writes all keys and values as rows that import can read. The file appears under its name only when it is complete. If a key has concurrent values, the winner is written. An export is no snapshot: of the writes made meanwhile, it may have some and lack others.',
      ),
  )
    .option('--prefix <TEXT>', 'only keys that begin with this text')
    .option('--json', 'print the summary as JSON (with a FILE)')
    .addHelpText(
      'after',
      examples('meridian export backup.ndjson', 'meridian export --prefix cart: | gzip > carts.ndjson.gz'),
    )
    .action(async (file: string | undefined, flags) =>
      (await import('./commands/export.ts')).exportRows(file, flags, dependencies),
    );
}
