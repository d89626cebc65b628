#!/bin/sh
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
mkdir -p /var/lib/meridian/shop/us-1
chown meridian: /var/lib/meridian/shop/us-1
chmod 700 /var/lib/meridian/shop/us-1
install -o meridian -m 600 cluster.yaml cluster.secret ca.pem node.pem node.key meridian.yaml /var/lib/meridian/shop/us-1
install -m 644 meridian-shop-us-1.service /etc/systemd/system
systemctl daemon-reload
systemctl enable --now meridian-shop-us-1.service
echo "Started. Its log: journalctl -u meridian-shop-us-1.service"
