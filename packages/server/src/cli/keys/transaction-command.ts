import type { Command } from 'commander';
import type { Dependencies } from '../dependencies.ts';
import { addTransactionOptions, formatExamples } from '../input/options.ts';

const OPERATIONS_HELP = `
Operations, as a JSON array, as {"operations":[...]}, or one on each line:
  {"op":"get","key":"a"}
  {"op":"check","key":"price","ifMatch":"v7.1"}
  {"op":"put","key":"order:8","value":{},"ifNoneMatch":"*"}
  {"op":"increment","key":"stock","increment":-1,"min":0}
  {"op":"merge","key":"user:7","merge":{"orders":true}}
  {"op":"touch","key":"session:7","ttl":1800}
  {"op":"delete","key":"cart:8"}
`;

export function addTransactionCommand(root: Command, dependencies: Dependencies): void {
  addTransactionOptions(
    root
      .command('transaction')
      .argument('[FILE]', 'a JSON file of operations; stdin if omitted or -')
      .summary('read and write several keys atomically')
      .description(
        'Applies operations atomically and in order, in a strong namespace. If a condition fails, nothing is written (exit code 4).',
      ),
  )
    .option(
      '--idempotency-key <TEXT>',
      'an idempotency key: retries with the same TEXT within an hour are applied once',
    )
    .option('--json', 'print the results as JSON')
    .addHelpText(
      'after',
      OPERATIONS_HELP +
        formatExamples(
          'meridian transaction order.json --namespace exact --idempotency-key order-8',
          `echo '[{"op":"get","key":"a"},{"op":"get","key":"b"}]' | meridian transaction --namespace exact`,
        ),
    )
    .action(async (file: string | undefined, flags) =>
      (await import('./transaction.ts')).transaction(file, flags, dependencies),
    );
}
