// Defines the `meridian bench` command and its options.

import { parseDurationMs } from '@meridian/core/base/duration';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { bytes, integer, type SettingParser } from '../../config/setting-kinds.ts';
import type { Dependencies } from '../dependencies.ts';
import { addClientOptions, addSettings, formatExamples } from '../input/options.ts';
import { localReadsOf, parsePlacementFlag } from '../input/placement.ts';
import { WORKLOADS, workloadText } from './workloads.ts';

const WORKLOADS_HELP = `
Workloads:
${Object.entries(WORKLOADS)
  .map(([name, workload]) => `  ${name}  ${workloadText(workload)}`)
  .join('\n')}`;

export function addBenchCommand(root: Command, dependencies: Dependencies): void {
  const command = root
    .command('bench')
    .summary('measure throughput and latency with YCSB workloads')
    .description(
      'Measures throughput and latency with a YCSB workload, in a temporary namespace. The load affects other clients of the cluster. Exits with 1 if an operation fails.',
    )
    .addOption(
      new Option('--workload <LETTER>', 'a to f, see below')
        .argParser(argumentParser({ expected: 'a letter from a to f', parse: parseWorkload }))
        .default('a', 'a'),
    )
    .addOption(timeOption('--duration <TIME>', 'how long to measure', 1).default(10_000, '10s'))
    .addOption(timeOption('--warm-up <TIME>', 'how long to run before measuring', 0).default(2_000, '2s'))
    .option(
      '--rate <COUNT>',
      'operations per second, divided among the endpoints; latency is measured from each scheduled start (default: unlimited)',
      argumentParser(integer(1, 1_000_000)),
    )
    .option(
      '--connections <COUNT>',
      'maximum concurrent operations per endpoint (default: 32, or 256 with --rate)',
      argumentParser(integer(1, 10_000)),
    )
    .option('--records <COUNT>', 'how many records to load first', argumentParser(integer(1, 100_000_000)), 10_000)
    .option(
      '--record-size <SIZE>',
      'total size of the ten fields of a record, in bytes or KiB',
      argumentParser(bytes(10, 512 * 1024)),
      1_000,
    )
    .option('--write-all-fields', 'let an update replace the record with PUT, instead of one field with PATCH')
    .option('--like <NAMESPACE>', 'copy the mode, placement, conflict rule and local reads of this namespace')
    .addOption(new Option('--mode <MODE>', 'the mode of the new namespace').choices(['eventual', 'strong']))
    .option('--placement <REGIONS>', 'replicas per region, such as us-east=1,eu-central=2, or all', parsePlacementFlag)
    .option(
      '--local-reads <REGIONS>',
      'in strong mode, the regions that read locally: all, home, none, or us-east,eu-central',
      localReadsOf,
    )
    .option('--max-staleness <TIME>', 'the maximum staleness of reads, such as 5s')
    .addOption(new Option('--namespace <NAME>').hideHelp().argParser(rejectNamespace));
  addClientOptions(addSettings(command, ['consistency']))
    .addHelpText('after', WORKLOADS_HELP)
    .addHelpText(
      'after',
      formatExamples(
        'meridian bench',
        'meridian bench --workload b --consistency quorum --duration 1m',
        'meridian bench --like orders --rate 500 --json',
        'meridian bench --endpoint 127.0.0.1:8001,127.0.0.1:8002,127.0.0.1:8003',
      ),
    )
    .action(async ({ endpoint = [], ...flags }) => (await import('./bench.ts')).bench(endpoint, flags, dependencies));
  // Unlike in other commands, the shared `--endpoint` option takes several nodes here.
  const endpoint = command.options.find(({ long }) => long === '--endpoint') as Option;
  endpoint.description = endpoint.description.replace(/^.* \(/, 'the nodes to send requests to, separated by commas (');
  endpoint.argParser((text, earlier: readonly string[] | undefined) => [...(earlier ?? []), ...text.split(/\s*,\s*/)]);
}

function argumentParser<Value>(kind: SettingParser<Value>): (text: string) => Value {
  return (text) => {
    const value = kind.parse(text);
    if (value === undefined) throw new InvalidArgumentError(`Expected ${kind.expected}.`);
    return value;
  };
}

function parseWorkload(text: string): string | undefined {
  return Object.keys(WORKLOADS).find((name) => name === text.toLowerCase());
}

/** Makes an option that takes a duration such as `30s`, and parses it to milliseconds. */
function timeOption(flags: string, description: string, msMin: number): Option {
  const parse = (text: string): number | undefined => {
    const ms = parseDurationMs(text, 's');
    return ms !== undefined && ms >= msMin ? ms : undefined;
  };
  return new Option(flags, description).argParser(
    argumentParser({ expected: 'seconds, or a time such as 30s or 5m', parse }),
  );
}

function rejectNamespace(name: string): never {
  throw new InvalidArgumentError(
    `bench never writes to a namespace that exists. For one with the same settings, use --like ${name}.`,
  );
}
