# Added to Node's image, so that `npm ci` needs no network.
files=$PWD
mkdir project root
(cd "$REPOSITORY" && cp --parents package.json package-lock.json .npmrc packages/*/package.json "$files/project")
(cd project && npm ci --omit=dev --ignore-scripts --cache "$files/root/.npm")
rm -r project
printf 'offline=true\nupdate-notifier=false\nregistry=%s\n' "$(npm config get registry)" > root/.npmrc
