// Generates a node's systemd unit and its `install.sh`.

import { isAbsolute, posix } from 'node:path';
import { fileURLToPath } from 'node:url';
import { orUndefined } from '@meridian/core/base/or-undefined';
import { quoteForShell } from '../output/printable.ts';

export interface NodeInstallation {
  readonly cluster: string;
  readonly node: string;
  /** The node's URL as seen from its own machine. */
  readonly endpoint: string;
  readonly files: readonly string[];
  /** The subset of `files` that establishes the node's identity or grants it access somewhere. */
  readonly secrets: readonly string[];
  /** The URLs of the cluster's backups. */
  readonly backups: readonly string[];
  /** The directory of an embedded store, as written in the cluster file. */
  readonly storeDirectory?: string | undefined;
}

/** The startup timeout. It is long because a node checks a large store before it responds. */
const START_SECONDS_MAX = 300;
/**
 * Directories that the node cannot write to: `ProtectHome` and `PrivateTmp` hide some of them, and
 * `ProtectSystem` makes the rest read-only.
 */
const UNWRITABLE_DIRECTORIES = /^(?:file:\/\/)?\/(home|root|run\/user|tmp|var\/tmp|usr|boot|efi|etc)(?:\/|$)/i;

/** If a node started by the systemd unit cannot write a backup to this URL, returns the reason. */
export function findBackupPathProblem(url: string): string | undefined {
  const directory = UNWRITABLE_DIRECTORIES.exec(url)?.[1];
  return (
    directory && `the systemd unit keeps a node from writing below /${directory}; use a directory below /mnt or /srv`
  );
}

/**
 * Generates the commands that create the backup directories, because the node's user cannot create a
 * directory in /srv or /mnt. An existing directory keeps its owner and mode.
 */
function backupDirectoriesText(urls: readonly string[]): string {
  const directories = urls
    .filter((url) => !findBackupPathProblem(url))
    .flatMap((url) => (isAbsolute(url) ? url : (orUndefined(() => fileURLToPath(url)) ?? [])));
  if (directories.length === 0) return '';
  return `for folder in ${directories.map(quoteForShell).join(' ')}; do
  if [ ! -e "$folder" ] && install -d -o meridian -m 700 "$folder"; then
    echo "Created $folder for backups. All machines must share this directory."
  fi
  runuser -u meridian -- test -w "$folder" || echo "Backups will fail until the user meridian can write to $folder." >&2
done
`;
}

export function systemdUnitName({ cluster, node }: Pick<NodeInstallation, 'cluster' | 'node'>): string {
  return `meridian-${cluster}-${node}.service`;
}

const homeOf = ({ cluster, node }: NodeInstallation): string => `/var/lib/meridian/${cluster}/${node}`;

/** systemd automatically waits for the working directory's volume, but the store may be on a separate volume. */
function mountsText(installation: NodeInstallation): string {
  if (installation.storeDirectory === undefined) return '';
  const path = posix.resolve(homeOf(installation), installation.storeDirectory);
  return `RequiresMountsFor=${JSON.stringify(path).replaceAll('%', '%%')}\n`;
}

export function systemdUnitText(installation: NodeInstallation): string {
  return `# Written by \`meridian render\`. To change it, use \`systemctl edit\`.
[Unit]
Description=Meridian node ${installation.node} of ${installation.cluster}
Wants=network-online.target
After=network-online.target time-sync.target
${mountsText(installation)}StartLimitIntervalSec=0

[Service]
User=meridian
WorkingDirectory=${homeOf(installation)}
Environment=NODE_COMPILE_CACHE=${homeOf(installation)}/compiled
ExecStart=/usr/bin/env meridian serve
# SIGHUP would kill a node that does not handle it yet. Such a node has yet to read its certificates.
ExecReload=/bin/sh -c 'if grep -qx "SigCgt:.*[13579bdf]" /proc/\${MAINPID}/status; then kill -HUP \${MAINPID}; fi'
Restart=always
RestartSec=1
TimeoutStopSec=30
LimitNOFILE=65536
UMask=0077
NoNewPrivileges=true
ProtectSystem=full
ProtectHome=true
PrivateTmp=true

[Install]
WantedBy=multi-user.target
`;
}

export function installScriptText(installation: NodeInstallation): string {
  const [files, secrets] = [installation.files, installation.secrets].map((names) =>
    names.map(quoteForShell).join(' '),
  );
  return `#!/bin/sh
# Installs this node as a service, and waits until it responds. Run it as root on the node's machine.
# A second run replaces the node's files with those of this directory, and keeps the data.
#   --restart          restarts a running node, so that it takes the new files
#   --replace-secrets  also replaces a secret, a key or a CA certificate that differs
#   --check            only checks whether the node can be installed
set -eu
cd "$(dirname "$0")"
home=${homeOf(installation)}
unit=${systemdUnitName(installation)}
fail() { echo "$*" >&2; exit 1; }
meridian() { env PATH=/usr/local/bin:/usr/bin:/bin meridian "$@"; }

restart= replace= check=
for flag; do
  case $flag in
    --restart) restart=yes ;;
    --replace-secrets) replace=yes ;;
    --check) check=yes ;;
    *) fail "There is no flag $flag, only --restart, --replace-secrets and --check." ;;
  esac
done
meridian --version >/dev/null || fail "Install Node and Meridian for all users first: npm install --global meridian-VERSION.tgz"
for file in ${secrets}; do
  [ -n "$replace" ] || [ ! -e "$home/$file" ] || cmp -s "$file" "$home/$file" ||
    fail "This machine already has another $file, so nothing was changed. To replace it with the one in this directory, add --replace-secrets."
done
[ -z "$check" ] || exit 0

id meridian >/dev/null 2>&1 || useradd --system --home-dir /var/lib/meridian --shell /usr/sbin/nologin meridian
umask 022
mkdir -p "$home"
chown meridian: "$home"
chmod 700 "$home"
for file in ${files}; do install -D -o meridian -m 600 "$file" "$home/$file"; done
${backupDirectoriesText(installation.backups)}install -m 644 "$unit" /etc/systemd/system
systemctl daemon-reload
outcome="The node runs."
if systemctl is-active --quiet "$unit"; then
  if [ -n "$restart" ]; then systemctl restart "$unit"
  else outcome="The node was not restarted. It takes a new certificate by itself, but other changes only with --restart."; fi
fi
systemctl enable --now "$unit"

# A running node rejects this request, which has no token (exit code 1). Exit code 5 means that nothing responds.
answers() { code=0; meridian status --endpoint ${quoteForShell(installation.endpoint)} --ca-file ca.pem >/dev/null 2>&1 || code=$?; [ $code -le 1 ]; }
until=$(($(date +%s) + ${START_SECONDS_MAX}))
until answers && systemctl is-active --quiet "$unit"; do
  sleep 1
  if ! systemctl is-active --quiet "$unit" || [ "$(date +%s)" -gt $until ]; then
    journalctl -u "$unit" -n 10 --no-pager >&2 || true
    fail "The node does not come up. Its log: journalctl -u $unit"
  fi
done
echo "Installed. $outcome Its log: journalctl -u $unit"
`;
}
