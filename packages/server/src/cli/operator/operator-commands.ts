// Defines the `status`, `inspect`, `doctor`, `erase`, `upgrade` and `wan` commands.

import { type Command, InvalidArgumentError } from 'commander';
import type { Dependencies } from '../dependencies.ts';
import { addClientOptions, addSettings, formatExamples } from '../input/options.ts';

export function addOperatorCommands(root: Command, dependencies: Dependencies): void {
  addClientOptions(
    root
      .command('status')
      .summary('show regions, liveness, round trips and lag')
      .description('Shows the cluster as one node sees it.'),
  )
    .option('--watch [SECONDS]', 'refresh every SECONDS (default: 1) until Ctrl-C', seconds)
    .option('--check', 'exit with 1 if there is a problem, for cron and scripts')
    .option('--nodes', 'show each node, not only regions')
    .option('--jobs', 'show all background jobs of the node')
    .option('--links', 'show the traffic from this node to each peer')
    .option('--ring <KEY>', 'show which stores hold the replicas of KEY, and why')
    .addHelpText(
      'after',
      formatExamples(
        'meridian status',
        'meridian status --watch',
        'meridian status --endpoint http://127.0.0.1:8002 --json',
        'meridian status --ring cart:7',
      ),
    )
    .action(async (flags) => (await import('./status.ts')).status(flags, dependencies));
  addSettings(root.commands.find((command) => command.name() === 'status') as Command, ['namespace']);

  const inspect = root
    .command('inspect')
    .summary("compare a key's replicas")
    .description(
      "Shows each replica's value, vector clock or version, and TTL, and whether it is current, behind, concurrent or unreachable. Repairs nothing, and works during a network partition.",
    )
    .argument('<KEY>', 'the key to inspect');
  addClientOptions(inspect)
    .addHelpText(
      'after',
      formatExamples('meridian inspect cart:7', 'meridian inspect cart:7 --endpoint http://127.0.0.1:8003 --json'),
    )
    .action(async (key, flags) => (await import('./inspect.ts')).inspect(key, flags, dependencies));
  addSettings(inspect, ['namespace']);

  addClientOptions(
    root
      .command('doctor')
      .summary('check a cluster for production readiness')
      .description(
        'Checks the clock, disk, open files, links and certificates of every node, and the access control, backups, zones and alerts of the cluster. Suggests a fix for each finding. In a cluster directory, also compares the running nodes with the configuration files. Exits with 1 on problems, and with 0 if there are only suggestions.',
      ),
  )
    .option('--test-alert', "send a test alert and its resolution to the cluster's webhook")
    .option('--report <FILE>', 'write a diagnostic report to a new file, without keys, values or secrets')
    .addHelpText('after', formatExamples('meridian doctor', 'meridian doctor --test-alert --report report.json'))
    .action(async (flags) => (await import('./doctor.ts')).doctor(flags, dependencies));

  addClientOptions(
    root
      .command('erase')
      .summary('purge deleted and expired data from all disks')
      .description(
        'Physically erases deleted and expired keys, their values that lost a conflict (ledger entries), and the old values of replaced fields, by rewriting the store files on every node. Reports each node, including unreachable ones. Exits with 1 unless all nodes succeed.',
      ),
  )
    .option('--yes', 'skip the confirmation prompt')
    .addHelpText('after', formatExamples('meridian delete customer:7 && meridian erase'))
    .action(async (flags) => (await import('./erase.ts')).erase(flags, dependencies));

  const upgrade = root
    .command('upgrade')
    .summary('finish an upgrade of the cluster')
    .description('Finishes an upgrade of the cluster.');
  addClientOptions(
    upgrade
      .command('finish')
      .summary('enable the features of the new release')
      .description(
        'Enables the features that the previous release cannot handle. Run it once all nodes run the new version. It prevents rollback.',
      ),
  )
    .option('--adopt-databases', 'first adopt each namespace NAME-1 to NAME-15 as a numbered Redis database of NAME')
    .option('--yes', 'skip the confirmation prompt, which appears only in a terminal')
    .action(async (flags) => (await import('./upgrade.ts')).finish(flags, dependencies));

  const wan = root
    .command('wan')
    .summary('cut, slow and restore emulated links between regions')
    .description(
      'Cuts, slows and restores the emulated links between regions, to test how a cluster reacts. The nodes must run with --wan-lab, as the demo nodes do.',
    )
    .addHelpText(
      'after',
      formatExamples(
        'meridian wan split us-east eu-central',
        'meridian wan split ap-northeast',
        'meridian wan cut us-east ap-northeast',
        'meridian wan limit us-east eu-central 10Mbit',
        'meridian wan rtt us-east eu-central 250',
        'meridian wan loss 0.05',
        'meridian wan heal',
      ),
    );
  const command = (name: string, summary: string) =>
    addClientOptions(wan.command(name).summary(summary).description(summary)).option(
      '--cluster <FILE>',
      'read the addresses of the nodes from this cluster file, not from the endpoint',
    );

  command('split', 'partition two regions, or isolate one from all others')
    .argument('<REGION>')
    .argument('[OTHER]', 'the region at the other end (default: all)')
    .action(async (one: string, other: string | undefined, flags) =>
      (await import('./wan.ts')).split(one, other, flags, dependencies),
    );
  command('cut', 'cut only the direct link between two regions, so that a third relays their traffic')
    .argument('<REGION>')
    .argument('<OTHER>')
    .action(async (one: string, other: string, flags) =>
      (await import('./wan.ts')).cut(one, other, flags, dependencies),
    );
  command('limit', 'limit the bandwidth between two regions')
    .argument('<REGION>')
    .argument('<OTHER>')
    .argument('<RATE>', 'a rate per second, such as 500kbit, 10Mbit or 1Gbit, or "none"', bandwidth)
    .action(async (one: string, other: string, mbit: number, flags) =>
      (await import('./wan.ts')).limit(one, other, mbit, flags, dependencies),
    );
  command('heal', 'restore all links that "wan split" or "wan cut" blocked').action(async (flags) =>
    (await import('./wan.ts')).heal(flags, dependencies),
  );
  command('rtt', 'set the round-trip time between two regions')
    .argument('<REGION>')
    .argument('<OTHER>')
    .argument('<MS>', 'the round-trip time', numberParser(0, 10_000))
    .action(async (one: string, other: string, ms: number, flags) =>
      (await import('./wan.ts')).rtt(one, other, ms, flags, dependencies),
    );
  command('loss', 'drop a fraction of the messages between regions')
    .argument('<SHARE>', 'the fraction to drop, from 0 to 0.9', numberParser(0, 0.9))
    .action(async (share: number, flags) => (await import('./wan.ts')).loss(share, flags, dependencies));
  command('status', 'show the links between the regions').action(async (flags) =>
    (await import('./wan.ts')).wanStatus(flags, dependencies),
  );
}

function numberParser(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = text.trim() === '' ? Number.NaN : Number(text);
    if (!(value >= min && value <= max)) throw new InvalidArgumentError(`Expected a number from ${min} to ${max}.`);
    return value;
  };
}

const MBIT_BY_PREFIX = { k: 0.001, m: 1, g: 1_000 };
const MBIT_RANGE = { min: 0.1, max: 1_000_000 };

/** Parses a bandwidth into Mbit/s. 0 means no limit. A unit is required, because bits and bytes are easy to confuse. */
function bandwidth(text: string): number {
  if (text === 'none') return 0;
  const [, count, prefix] = /^(\d+(?:\.\d+)?) ?([kmg])(?:bit(?:\/s)?|bps)$/.exec(text.toLowerCase()) ?? [];
  const mbit = Number(count) * MBIT_BY_PREFIX[prefix as keyof typeof MBIT_BY_PREFIX];
  if (mbit >= MBIT_RANGE.min && mbit <= MBIT_RANGE.max && !text.endsWith('Bps')) return mbit;
  throw new InvalidArgumentError('Expected bits per second from 100kbit to 1000Gbit, such as 10Mbit, or "none".');
}

const seconds = numberParser(0.1, 3_600);
