# Node's slim image: Node, npm, and the user `node`.
debian_with libatomic1
chroot . useradd --uid 1000 --user-group --create-home node
cp "$NODE" usr/local/bin/node
mkdir -p usr/local/lib/node_modules
cp -a "$(dirname "$(readlink -f "$(command -v npm)")")/.." usr/local/lib/node_modules/npm
ln -s ../lib/node_modules/npm/bin/npm-cli.js usr/local/bin/npm
