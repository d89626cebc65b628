# Added to Node's image, so that `npm ci` needs no network.
files=$PWD
mkdir project root
(cd "$REPOSITORY" && cp --parents package.json package-lock.json .npmrc packages/*/package.json "$files/project")
(cd project && npm ci --omit=dev --ignore-scripts --cache "$files/root/.npm")
rm -r project
# The test of upgrades also builds the image of the last release, whose libraries may be older.
if git -C "$REPOSITORY" cat-file -e "$RELEASE^{commit}"; then
  mkdir project
  git -C "$REPOSITORY" archive "$RELEASE" package.json package-lock.json .npmrc 'packages/*/package.json' | tar -x -C project
  (cd project && npm ci --omit=dev --ignore-scripts --cache "$files/root/.npm")
  rm -r project
fi
printf 'offline=true\nupdate-notifier=false\nregistry=%s\n' "$(npm config get registry)" > root/.npmrc
