// Classifies the commands in a Redis server's statistics by whether Meridian supports them, for `meridian redis-check`.

import { COMMAND_GROUPS, COMMANDS } from '../../redis/commands/table.ts';
import { whyUnsupported } from '../../redis/commands/unsupported.ts';

/** A command from a Redis server's statistics, and how Meridian would handle it. */
export interface CommandUsage {
  readonly command: string;
  readonly calls: number;
  /**
   * `unknown` means that the statistics are not detailed enough to decide. `depends` means that the command works
   * within the limits in `note`. `ignored` marks a command that is sent by operators and tools, not by applications.
   */
  readonly verdict: 'refused' | 'unknown' | 'depends' | 'works' | 'ignored';
  readonly note: string;
}

const ORDER: readonly CommandUsage['verdict'][] = ['refused', 'unknown', 'depends', 'works', 'ignored'];

const SCRIPT_LIMITS =
  'Meridian limits the run time and number of keys of a script; the commands that scripts call are listed in their own rows';
const NOTIFICATION_LIMITS = 'keyspace notifications are limited to set, del and expired';
const LIMITS_BY_COMMAND: Readonly<Record<string, string>> = {
  eval: SCRIPT_LIMITS,
  eval_ro: SCRIPT_LIMITS,
  evalsha: SCRIPT_LIMITS,
  evalsha_ro: SCRIPT_LIMITS,
  multi: 'at most 100 keys in a strong namespace; in an eventual one, isolated only within a region',
  subscribe: NOTIFICATION_LIMITS,
  psubscribe: NOTIFICATION_LIMITS,
  watch: 'in an eventual namespace, WATCH detects only writes that have reached the local region',
};

/** Commands whose verdict depends on their sender or their arguments, neither of which the statistics show. */
const INCONCLUSIVE_COMMANDS: ReadonlyMap<string, string> = new Map([
  ['config|set', 'only notify-keyspace-events can be set'],
]);
const OPERATOR_COMMANDS =
  /^(?:(?:acl|bg\w+|command|commandlog|config|debug|failover|lastsave|latency|memory|module|monitor|p?sync|replconf|replicaof|save|slaveof|slowlog)(?:\||$)|client\|(?:capa|help|kill|list|maint_notifications|pause|unpause)$)/;

/** Gives a verdict on each command in the output of `INFO commandstats`. Those that block a migration come first. */
export function classifyCommandStats(statistics: string): readonly CommandUsage[] {
  return Array.from(statistics.matchAll(/^cmdstat_(.*?)(?::calls=(\d+)(.*))?$/gm), ([, command = '', calls, rest]) => ({
    command,
    calls: Number(calls ?? 0),
    ...verdictOn(command.toLowerCase(), calls !== undefined && rest?.match(/failed_calls=(\d+)/)?.[1] === calls),
  })).sort((one, other) => ORDER.indexOf(one.verdict) - ORDER.indexOf(other.verdict) || other.calls - one.calls);
}

/** The commands that `redis-check` itself sends. They appear in the statistics even if no application uses them. */
const SENT_BY_THE_CHECK = ['scan', 'type', 'strlen', 'hlen', 'scard', 'memory'];

/**
 * Whether a command indicates that an application uses the server. Connection and server commands do
 * not, because health checks and monitoring send them to an idle server too.
 */
export function isApplicationCommand({ command, verdict }: CommandUsage): boolean {
  const [name = ''] = command.toLowerCase().split('|');
  if (SENT_BY_THE_CHECK.includes(name)) return false;
  return verdict !== 'ignored' && ![COMMAND_GROUPS.connection, COMMAND_GROUPS.server].some((group) => group?.[name]);
}

/** `command` is named as in the statistics: a subcommand follows a `|`, as in `config|set`. */
function verdictOn(command: string, hasAlwaysFailed: boolean): Pick<CommandUsage, 'verdict' | 'note'> {
  const caveat = INCONCLUSIVE_COMMANDS.get(command);
  if (caveat) return { verdict: 'unknown', note: caveat };
  const [name = '', subcommand] = command.split('|');
  const known = COMMANDS.get(name);
  // A missing subcommand means that the server does not count subcommands. The exception is COMMAND, which clients
  // do send without one.
  if (known?.subcommands && subcommand === undefined && name !== 'command')
    return {
      verdict: 'unknown',
      note: `this server does not count subcommands, and Meridian has only ${known.subcommands.join(', ').toUpperCase()}`,
    };
  if (known && (subcommand === undefined || known.subcommands?.includes(subcommand))) {
    const note = LIMITS_BY_COMMAND[command];
    return note ? { verdict: 'depends', note } : { verdict: 'works', note: '' };
  }
  if (OPERATOR_COMMANDS.test(command))
    return { verdict: 'ignored', note: 'Meridian rejects this command, but admin tools send it, not applications' };
  if (name === 'cluster' && hasAlwaysFailed)
    return { verdict: 'ignored', note: 'Meridian rejects this command, but so did this Redis server' };
  const lack = known ? 'Meridian does not have this subcommand' : 'Meridian does not have this command';
  return { verdict: 'refused', note: whyUnsupported(name) ?? lack };
}
