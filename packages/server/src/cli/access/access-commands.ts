// Defines the `meridian token` and `meridian role` commands.

import type { Command } from 'commander';
import type { Dependencies } from '../dependencies.ts';
import { addClientOptions, formatExamples } from '../input/options.ts';
import { parseDurationSeconds } from '../input/ttl.ts';
import { parseGrant } from './grants.ts';

export function addTokenCommands(root: Command, dependencies: Dependencies): void {
  const group = root
    .command('token')
    .summary('create, list and revoke API tokens')
    .description("Creates, lists and revokes API tokens. A token's roles determine its permissions.")
    .addHelpText(
      'after',
      formatExamples(
        'meridian token create shop --role writer --save shop.token',
        'meridian token list',
        'meridian token revoke 3f9a2c7d',
      ),
    );
  const command = (name: string, summary: string, description: string): Command =>
    addClientOptions(group.command(name).summary(summary).description(description));

  command('create', 'create a token', 'Creates a token and prints it. The cluster keeps only its hash.')
    .argument('<NAME>', 'the name of the user or application: 1 to 63 characters a-z, 0-9 and -')
    .requiredOption(
      '--role <ROLE>',
      'admin, writer, reader, monitor, or a role made with "meridian role set"; may be repeated',
      (role: string, earlierValues: readonly string[] | undefined) => [...(earlierValues ?? []), role],
    )
    .option('--expires <TIME>', 'the validity period, such as 12h or 90d (default: no expiry)', parseDurationSeconds)
    .option('--save <FILE>', 'write the token to a new file that only you can read, and do not print it')
    .addHelpText(
      'after',
      formatExamples(
        'meridian token create shop --role writer --expires 90d --save shop.token',
        'meridian token create grafana --role monitor --role reader',
      ),
    )
    .action(async (name: string, flags) => (await import('./token.ts')).create(name, flags, dependencies));

  command('list', 'list tokens', 'Lists all tokens with their roles. The secret values cannot be retrieved.')
    .addHelpText('after', formatExamples('meridian token list', 'meridian token list --json'))
    .action(async (flags) => (await import('./token.ts')).list(flags, dependencies));

  command('revoke', 'revoke a token', 'Revokes a token. Every reachable region rejects it within 5 seconds.')
    .argument('<ID>', 'the token id, from "meridian token list"')
    .addHelpText('after', formatExamples('meridian token revoke 3f9a2c7d'))
    .action(async (id: string, flags) => (await import('./token.ts')).revoke(id, flags, dependencies));
}

export function addRoleCommands(root: Command, dependencies: Dependencies): void {
  const group = root
    .command('role')
    .summary('set, list and delete roles')
    .description('Sets, lists and deletes roles. A role grants permissions on namespaces and key prefixes.')
    .addHelpText(
      'after',
      formatExamples(
        'meridian role set carts --grant "read,write,list:shop-*:cart/"',
        'meridian role list',
        'meridian role delete carts',
      ),
    );
  const command = (name: string, summary: string, description: string): Command =>
    addClientOptions(group.command(name).summary(summary).description(description));

  command(
    'set',
    'create or change a role',
    `Creates a role, or replaces all grants of an existing one.

A grant is written VERBS:NAMESPACE or VERBS:NAMESPACE:PREFIX. It allows the verbs read, write, delete, list, monitor or admin in a namespace (shop-* means all whose names begin with shop-), on all keys or on those that begin with the prefix.`,
  )
    .argument('<NAME>', '1 to 63 characters a-z, 0-9 and -')
    .requiredOption(
      '--grant <GRANT>',
      'what the role allows, such as "read,list:shop-*:cart/"; may be repeated',
      (text: string, earlierValues: readonly object[] | undefined) => [...(earlierValues ?? []), parseGrant(text)],
    )
    .addHelpText(
      'after',
      formatExamples(
        'meridian role set auditor --grant "read,list:*"',
        'meridian role set carts --grant "read,write,list:shop-*:cart/" --grant read:prices',
      ),
    )
    .action(async (name: string, flags) => (await import('./role.ts')).set(name, flags, dependencies));

  command('list', 'list roles', 'Lists all roles with their grants.')
    .addHelpText('after', formatExamples('meridian role list', 'meridian role list --json'))
    .action(async (flags) => (await import('./role.ts')).list(flags, dependencies));

  command('delete', 'delete a role', 'Deletes a role that no token uses.')
    .argument('<NAME>')
    .addHelpText('after', formatExamples('meridian role delete carts'))
    .action(async (name: string, flags) => (await import('./role.ts')).remove(name, flags, dependencies));
}
