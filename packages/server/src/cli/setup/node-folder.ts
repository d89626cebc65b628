import { isIP } from 'node:net';
import { stringify } from 'yaml';
import { isLoopback } from '../../config/loopback.ts';
import { type Certified, newNodeCertificate } from '../authority.ts';
import { addressOf, type NewNode, PEER_PORT_OFFSET, REDIS_PORT_OFFSET } from './hosts.ts';
import { NAMES, type NewFile } from './new-files.ts';

/** Apple's systems refuse a certificate that lasts longer. */
const CERTIFICATE_DAYS = 824;

/** The files that a node needs on its machine. `shared` are those that are the same at all nodes. */
export async function nodeFiles(
  node: NewNode,
  cluster: string,
  authority: Certified,
  shared: readonly NewFile[],
): Promise<readonly NewFile[]> {
  const { certificate, key } = await newNodeCertificate(
    authority,
    node.name,
    [node.host, 'localhost', '127.0.0.1'],
    CERTIFICATE_DAYS,
  );
  const unit = `meridian-${cluster}-${node.name}.service`;
  const home = `/var/lib/meridian/${cluster}/${node.name}`;
  const files: NewFile[] = [
    ...shared,
    { path: NAMES.root, text: authority.certificate },
    { path: 'node.pem', text: certificate },
    { path: 'node.key', text: key, mode: 'secret' },
    { path: NAMES.settings, text: settingsText(node) },
    { path: unit, text: unitText(node.name, cluster, home) },
  ];
  const script = installText(
    home,
    unit,
    files.map(({ path }) => path),
  );
  return [...files, { path: 'install.sh', text: script, mode: 'program' } as const].map((file) => ({
    ...file,
    path: `${NAMES.nodes}/${node.name}/${file.path}`,
  }));
}

function settingsText({ name, host, port }: NewNode): string {
  // The address in the cluster file may be that of a router in front of the machine.
  const everywhere = isIP(host) === 6 ? '::' : '0.0.0.0';
  const listening = (offset: number): string => addressOf(isLoopback(host) ? host : everywhere, port + offset);
  const settings = {
    node: name,
    'http-listen': listening(0),
    'peer-listen': listening(PEER_PORT_OFFSET),
    'redis-listen': listening(REDIS_PORT_OFFSET),
    'tls-certificate-file': 'node.pem',
    'tls-key-file': 'node.key',
    'tls-ca-file': NAMES.root,
    'peer-tls': 'require',
  };
  return `# The settings of \`meridian serve\` in this folder. \`meridian serve --help\` explains them.\n${stringify(settings)}`;
}

function unitText(node: string, cluster: string, home: string): string {
  return `[Unit]
Description=Meridian node ${node} of ${cluster}
Wants=network-online.target
After=network-online.target time-sync.target
StartLimitIntervalSec=0

[Service]
User=meridian
WorkingDirectory=${home}
Environment=NODE_COMPILE_CACHE=${home}/compiled
ExecStart=/usr/bin/env meridian serve
ExecReload=/bin/kill -HUP $MAINPID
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

function installText(home: string, unit: string, files: readonly string[]): string {
  return `#!/bin/sh
# Installs this node as a service, and starts it. Run it as root on the node's machine.
# A second run replaces the node's files with those of this folder. It keeps the data, and restarts nothing.
set -eu
cd "$(dirname "$0")"
if ! env PATH=/usr/local/bin:/usr/bin:/bin meridian --version >/dev/null; then
  echo "Install Node and Meridian for all users first: npm install --global meridian-VERSION.tgz" >&2
  exit 1
fi
id meridian >/dev/null 2>&1 || useradd --system --home-dir /var/lib/meridian --shell /usr/sbin/nologin meridian
umask 022
mkdir -p ${home}
chown meridian: ${home}
chmod 700 ${home}
install -o meridian -m 600 ${files.filter((file) => file !== unit).join(' ')} ${home}
install -m 644 ${unit} /etc/systemd/system
systemctl daemon-reload
systemctl enable --now ${unit}
echo "Started. Its log: journalctl -u ${unit}"
`;
}
