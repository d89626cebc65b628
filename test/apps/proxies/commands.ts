import type { Dependencies } from '@meridian/server/cli/dependencies';
import { program } from '@meridian/server/cli/program';

type Command = ReturnType<typeof program>;

/** The commands that talk to a node, such as `namespace create`. */
export function commandsWithEndpoint(): readonly string[] {
  const below = (command: Command, path: readonly string[]): readonly string[] => {
    if (command.commands.length > 0) return command.commands.flatMap((one) => below(one, [...path, one.name()]));
    return command.options.some(({ long }) => long === '--endpoint') ? [path.join(' ')] : [];
  };
  return below(program({ version: '', env: {} } as Dependencies), []);
}

/** A command line, its exit code, and what it prints. */
type Step = readonly [line: string, code: number, output: RegExp];

const SILENT = /^$/;

/**
 * An operator's day, in a directory with `rows.json` and `operations.json`. Commands that would harm the cluster get only as far as being
 * rejected. `name` is for what they create.
 */
export function commandSteps(name: string, backups: string): readonly Step[] {
  const inside = `--namespace ${name}`;
  return [
    [`namespace create ${name} --mode strong`, 0, /Created/],
    [`namespace show ${name}`, 0, /strong/],
    ['namespace list', 0, /exact/],
    [`put user/7 {"a":1} --create ${inside}`, 0, SILENT],
    [`merge user/7 {"b":2} ${inside}`, 0, SILENT],
    [`touch user/7 --ttl 1h ${inside}`, 0, SILENT],
    [`get user/7 ${inside}`, 0, /{"a":1,"b":2}/],
    [`inspect user/7 ${inside}`, 0, /eu-1/],
    [`increment a//../b 5 ${inside}`, 0, /^5/],
    [`transaction operations.json ${inside}`, 0, /booked/],
    [`list ${inside}`, 0, /a\/\/\.\.\/b.*booked.*user\/7/s],
    [`delete a//../b booked ${inside}`, 0, SILENT],
    [`import rows.json ${inside} --json`, 0, /"written":40\b/],
    [`backup create ${backups}`, 0, /backup/i],
    [`delete --prefix row/ --yes ${inside}`, 0, /\b40 keys/],
    [`backup restore ${backups} ${inside} --yes`, 0, /\b41 keys/],
    [`export all.json ${inside}`, 0, /\b41 rows/],
    [`backup drill ${backups} --compare`, 0, /\b41 keys/],
    [`namespace drop ${name}`, 0, /dropped/i],
    [`namespace restore ${name}`, 0, /restored/i],
    [`namespace drop ${name} --purge --id ${name}.2`, 0, /dropped|removed/i],
    [`role set ${name} --grant read:default`, 0, /read/],
    ['role list', 0, new RegExp(name)],
    [`role delete ${name}`, 0, new RegExp(name)],
    [`token create ${name} --role reader`, 0, /mrd_/],
    ['token list', 0, new RegExp(name)],
    ['token revoke 0000000000000000', 3, /TOKEN_NOT_FOUND/],
    ['erase --yes', 0, /(-1 +erased.*){3}/s],
    ['status', 0, /eu-central/],
    ['doctor', 0, /all 3 respond/],
    ['bench --duration 1s --warm-up 0s --records 100 --connections 2 --mode strong', 0, /read/],
    ['layout show', 0, /eu-1/],
    ['layout plan', 0, /No data has to move/],
    ['layout apply --yes', 0, /nothing/i],
    ['layout pause', 0, /not changing/],
    ['layout resume', 0, /not changing/],
    ['layout cancel', 0, /not changing/],
    ['layout refill none --yes', 1, /none/],
    ['layout keep-rows none --yes', 1, /none/],
    ['layout drop-restored none --yes', 1, /none/],
    ['layout retire none --yes', 1, /none/],
    ['layout accept-loss --yes', 0, /version/],
    ['layout start-alone --yes', 0, /already/],
    ['upgrade finish', 0, /finished/i],
    ['wan rtt us-east eu-central 1', 0, /ap-1/],
    ['wan limit us-east eu-central none', 0, /ap-1/],
    ['wan loss 0', 0, /ap-1/],
    ['wan cut us-east eu-central', 0, /ap-1/],
    ['wan split us-east eu-central', 0, /ap-1/],
    ['wan heal', 0, /ap-1/],
    ['wan status', 0, /eu-central/],
  ];
}
