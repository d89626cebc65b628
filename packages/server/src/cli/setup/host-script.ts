// Generates the scripts and commands that install all nodes of one machine.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { quoteForShell } from '../output/printable.ts';
import { formatAddress } from './hosts.ts';
import { createFileReader, FILE_NAMES, type NewFile, nodesDirectoryEntries } from './new-files.ts';

export interface HostedNode {
  readonly name: string;
  /** An IPv6 address has no brackets here. */
  readonly host: string;
}

const HEADING =
  '#!/bin/sh\n# Written by `meridian render`. Installs the nodes of one machine. Run it there as root, beside their directories.\n';

/** `scp` would treat a name with a colon as a remote file. */
const scriptName = (host: string): string => `install-${host.replace(/[^\w.-]/g, '_')}.sh`;

function namesByHost(nodes: readonly HostedNode[]): ReadonlyMap<string, readonly string[]> {
  const groups = Map.groupBy(nodes, ({ host }) => host.toLowerCase());
  return new Map([...groups].map(([host, group]) => [host, group.map(({ name }) => name)]));
}

/**
 * Generates a script for each machine with several nodes. The script is placed next to the node
 * directories, so that no node's file is duplicated.
 */
export function hostScripts(nodes: readonly HostedNode[]): readonly NewFile[] {
  return [...namesByHost(nodes)]
    .filter(([, names]) => names.length > 1)
    .map(([host, names]) => ({
      path: `${FILE_NAMES.nodes}/${scriptName(host)}`,
      text: scriptText(names),
      mode: 'program',
    }));
}

/**
 * Deletes the scripts of machines that no longer have several nodes, because they would install nodes
 * that have moved. Returns their paths.
 */
export function removeOutdatedScripts(directory: string, nodes: readonly HostedNode[]): readonly string[] {
  const [read, currentPaths] = [createFileReader(directory), new Set(hostScripts(nodes).map(({ path }) => path))];
  const outdated = nodesDirectoryEntries(directory)
    .filter((entry) => entry.isFile() && /^install-.+\.sh$/.test(entry.name))
    .map(({ name }) => `${FILE_NAMES.nodes}/${name}`)
    .filter((path) => !currentPaths.has(path) && read(path)?.startsWith(HEADING));
  for (const path of outdated) rmSync(join(directory, path));
  return outdated;
}

function scriptText(names: readonly string[]): string {
  return `${HEADING}# It checks all nodes before it changes any. Then it installs one after the other, and stops at one that does not come up.
#   NODE...            installs only these nodes
#   --restart          restarts each running node, so that it takes the new files
#   --replace-secrets  also replaces a secret, a key or a CA certificate that differs
#   --check            only checks whether the nodes can be installed
set -eu
cd "$(dirname "$0")"
all="${names.join(' ')}"
fail() { echo "$*" >&2; exit 1; }

flags= nodes= check=
for word; do
  case $word in
    --restart | --replace-secrets) flags="$flags $word" ;;
    --check) check=yes ;;
    ${names.join(' | ')}) nodes="$nodes $word" ;;
    *) fail "There is no flag or node $word, only --restart, --replace-secrets, --check and $all." ;;
  esac
done
set -- \${nodes:-$all}
for node; do
  [ -f "$node/install.sh" ] || fail "The directory $node is missing beside this script, so nothing was changed."
  sh "$node/install.sh" --check $flags || fail "$node cannot be installed, so no node was changed."
done
[ -z "$check" ] || exit 0

installed=$*
while [ $# -gt 0 ]; do
  echo "Installing $1."
  sh "$1/install.sh" $flags || fail "Stopped at $1. Once it is fixed, continue with: $0$flags $*"
  shift
done
echo "Installed $installed."
`;
}

/**
 * Returns one command per machine, which copies that machine's `nodesToInstall` there and installs them.
 * `directory` is the cluster directory as the user would type it.
 */
export function installCommands(
  nodesToInstall: readonly HostedNode[],
  allNodes: readonly HostedNode[],
  directory: string,
  flags: readonly string[] = [],
): readonly string[] {
  const [allNamesByHost, nodes] = [namesByHost(allNodes), join(directory, FILE_NAMES.nodes)];
  return [...namesByHost(nodesToInstall)].map(([host, names]) => {
    // The scp destination `HOST:`, which is the home directory there. An IPv6 address gets brackets.
    const target = formatAddress(host, 0).slice(0, -1);
    const sshCommand = (copiedPaths: string, ...command: string[]): string =>
      `ssh -t ${quoteForShell(host)} 'sudo ${command.join(' ')} && rm -r ${copiedPaths}'`;
    const [name = '', count = 0] = [names[0], allNamesByHost.get(host)?.length];
    if (count === 1)
      return `scp -rp ${quoteForShell(join(nodes, name))} ${quoteForShell(target)} && ${sshCommand(name, `${name}/install.sh`, ...flags)}`;
    // On a machine with several nodes, the script installs all of them unless it is given names.
    const script = scriptName(host);
    const copiedPaths = [script, ...names].join(' ');
    const installCommand = sshCommand(copiedPaths, `./${script}`, ...flags, ...(names.length < count ? names : []));
    return `(cd ${quoteForShell(nodes)} && scp -rp ${copiedPaths} ${quoteForShell(target)}) && ${installCommand}`;
  });
}
