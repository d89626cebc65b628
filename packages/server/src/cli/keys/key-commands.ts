// Defines the `get`, `put`, `delete`, `list` and `watch` commands.

import { type Command, Option } from 'commander';
import type { Dependencies } from '../dependencies.ts';
import {
  addExplainOption,
  addKeyOptions,
  addReceiptOption,
  addWatchOptions,
  addWriteOptions,
  formatExamples,
} from '../input/options.ts';

const MAX_STALENESS = ['--max-staleness <TIME>', 'allow a nearby read that is at most this stale, such as 5s'] as const;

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
    .option('--json', 'print the value with its siblings, context, ETag, region and time as JSON')
    .addHelpText(
      'after',
      formatExamples(
        'meridian get cart:7',
        'meridian get photo:1 > photo.png',
        'meridian get cart:7 --consistency quorum --receipt --json',
        'meridian get cart:7 --consistency strong --explain',
      ),
    )
    .action(async (key: string, flags) => (await import('./get.ts')).get(key, flags, dependencies));

  addWriteOptions(
    root
      .command('put')
      .argument('<KEY>')
      .argument('[VALUE]', 'the value, or - to read it from stdin')
      .summary('write a value')
      .description(
        'Writes a value. VALUE is stored as JSON if it is valid JSON, and as text otherwise. A file or stdin keeps its exact bytes, except that a number from stdin is trimmed. JSON with a byte order mark is stored as text.',
      ),
  )
    .option('--file <FILE>', 'read the value from a file')
    .option('--type <TYPE>', 'store the exact bytes, with this media type')
    .option(
      '--ttl <SECONDS>',
      'expire the value after this time: seconds, or 5m, 12h, 7d; null for no expiry, overriding the namespace default',
    )
    .addOption(
      new Option(
        '--expires-at <TIME>',
        'expire the value at this time, such as the "expiresAt" of get --json; null for never',
      ).conflicts('ttl'),
    )
    .option('--context <CONTEXT>', 'fail if the key was written since the read that printed this context')
    .addOption(overlapOption())
    .option('--create', 'fail if the key has a value (exit code 4)')
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      formatExamples(
        `meridian put cart:7 '{"items":3}'`,
        'meridian put note hello',
        'meridian put photo:1 --file photo.png --type image/png',
        'date | meridian put now - --ttl 60',
        'meridian put balance 90 --namespace bank --if-match "$tag"',
      ),
    )
    .action(async (key: string, value: string | undefined, flags) =>
      (await import('./put.ts')).put(key, value, flags, dependencies),
    );

  addWriteOptions(
    root
      .command('delete')
      .alias('del')
      .argument('[KEY...]')
      .summary('delete keys')
      .description('Deletes keys. The exit code is 3 if any key was not found.'),
  )
    .option(
      '--context <CONTEXT>',
      'fail if the key was written since the read that printed this context (one key only)',
    )
    .addOption(overlapOption())
    .option('--prefix <PREFIX>', 'delete all keys with this prefix; asks for confirmation unless --yes is given')
    .option(
      '--save <FILE>',
      'with --prefix: save the deleted keys in this new file, and print the command that undoes it',
    )
    .option('--yes', 'skip the confirmation prompt')
    .option('--json', 'print one JSON object for each key, or for the prefix')
    .addHelpText(
      'after',
      formatExamples(
        'meridian delete cart:7',
        'meridian delete a b c',
        'meridian delete --prefix cart: --save carts.ndjson',
      ),
    )
    .action(async (keys: string[], flags) => (await import('./delete.ts')).remove(keys, flags, dependencies));

  addReceiptOption(
    addKeyOptions(
      root
        .command('list')
        .alias('ls')
        .argument('[PREFIX]', 'only keys with this prefix, like --prefix')
        .summary('list keys')
        .description('Lists keys, sorted by their UTF-8 bytes.'),
    ),
  )
    .option('--prefix <TEXT>', 'only keys with this prefix')
    .option('--start <KEY>', 'start at this key')
    .option('--end <KEY>', 'stop before this key')
    .option('--limit <COUNT>', 'list at most this many keys')
    .option('--reverse', 'list keys in descending order')
    .option('--conflicts', 'only keys with siblings, or with a delete or field removal that lost a conflict')
    .option('--values', 'print values too')
    .option(...MAX_STALENESS)
    .option('--json', 'print one JSON object for each key')
    .addHelpText(
      'after',
      formatExamples(
        'meridian list cart: --limit 20',
        'meridian list order: --reverse --limit 10',
        'meridian list --values',
        'meridian list --json | jq -r .key',
      ),
    )
    .action(async (prefix: string | undefined, flags) => (await import('./list.ts')).list(prefix, flags, dependencies));

  addWatchOptions(
    root
      .command('watch')
      .argument('[PREFIX]', 'only keys with this prefix')
      .summary('print keys as they change')
      .description(
        'Prints the keys and their values, then streams changes until stopped. It reconnects automatically.',
      ),
  )
    .option('--key <KEY>', 'only this key')
    .option('--cursor <CURSOR>', 'resume from the cursor of a --json event, or from "now" to skip existing keys')
    .option('--no-values', 'print only the keys')
    .option('--json', 'print one JSON object for each event')
    .addHelpText(
      'after',
      formatExamples(
        'meridian watch flags/',
        'meridian watch --key config --cursor now',
        "meridian watch order: --json | jq 'select(.key)'",
      ),
    )
    .action(async (prefix: string | undefined, flags) =>
      (await import('./watch.ts')).watch(prefix, flags, dependencies),
    );
}

function overlapOption(): Option {
  return new Option(
    '--overlap <RULE>',
    'with --context: keep stores both writes, and refuse-all also fails after those of other regions',
  ).choices(['refuse', 'refuse-all', 'keep']);
}
