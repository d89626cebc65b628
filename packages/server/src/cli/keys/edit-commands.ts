import type { Command } from 'commander';
import type { Dependencies } from '../dependencies.ts';
import { addWriteOptions, formatExamples } from '../input/options.ts';

/** Defines the commands for partial updates: `increment`, `touch` and `merge`. */
export function addEditCommands(root: Command, dependencies: Dependencies): void {
  addWriteOptions(
    root
      .command('increment')
      .argument('<KEY>')
      .argument('[BY]', 'a number, such as -3 or 0.25, or a JSON object with a number for each field', '1')
      .summary('add to a counter, or to fields')
      .description(
        'Increments a number or the fields of an object, and prints the sums. Missing keys and fields count as 0.',
      ),
  )
    .option('--min <NUMBER>', 'change nothing if the sum would be below this (exit code 4); strong namespaces only')
    .option('--max <NUMBER>', 'change nothing if the sum would be above this')
    .option('--ttl <SECONDS>', 'the TTL, applied only if the key is created: seconds, or 5m, 12h, 7d')
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      formatExamples(
        'meridian increment visits',
        'meridian increment stock:7 -1 --min 0 --namespace exact',
        `meridian increment cart:7 '{"items":{"tea":2}}' --ttl 7d`,
      ),
    )
    .action(async (key: string, by: string, flags) =>
      (await import('./increment.ts')).increment(key, by, flags, dependencies),
    );

  addWriteOptions(
    root
      .command('touch')
      .argument('<KEY>')
      .summary('change the TTL of a key')
      .description('Sets the TTL of a key, counted from now, without changing its value.'),
  )
    .option('--ttl <SECONDS>', 'expire the value after this time: seconds, or 5m, 12h, 7d')
    .option('--forever', 'never expire the value')
    .option('--json', 'print the result as JSON')
    .addHelpText('after', formatExamples('meridian touch session:7 --ttl 30m', 'meridian touch session:7 --forever'))
    .action(async (key: string, flags) => (await import('./touch.ts')).touch(key, flags, dependencies));

  addWriteOptions(
    root
      .command('merge')
      .argument('<KEY>')
      .argument('<JSON>', 'an object with the fields to change; null removes a field')
      .summary('change fields of a value')
      .description('Updates fields of a JSON object. Other fields are unchanged, and so is the TTL without --ttl.'),
  )
    .option('--create', 'create the key if it has no value')
    .option('--ttl <SECONDS>', 'expire the key after this time: seconds, or 5m, 12h, 7d')
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      formatExamples(
        `meridian merge cart:7 '{"paid":true,"note":null}'`,
        `meridian merge cart:7 '{"items":{"tea":2}}' --create --ttl 7d`,
      ),
    )
    .action(async (key: string, json: string, flags) =>
      (await import('./merge.ts')).merge(key, json, flags, dependencies),
    );
}
