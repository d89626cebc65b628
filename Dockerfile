# The image for nodes and for the command line. See docs/operations/containers.md.
# It must build with the classic builder too, so it uses nothing that only BuildKit has.

# The same version as in packages/runtime/package.json, which the tests use.
ARG NODE_VERSION=26.15.1

FROM node:${NODE_VERSION}-bookworm-slim AS bundle
WORKDIR /opt/meridian
COPY package.json package-lock.json .npmrc ./
COPY packages/client/package.json packages/client/
COPY packages/console/package.json packages/console/
COPY packages/core/package.json packages/core/
COPY packages/server/package.json packages/server/
# The image has Node, so packages/runtime is left out. No package needs its install script.
RUN npm ci --omit=dev --ignore-scripts --loglevel=error
COPY tsconfig.base.json ./
COPY bin bin/
COPY packages packages/
RUN node bin/bundle-server.mjs

FROM node:${NODE_VERSION}-bookworm-slim AS installed
WORKDIR /opt/meridian
COPY package.json package-lock.json .npmrc ./
# Only the packages that the bundle leaves out. With the link, bin/meridian need not ask Node for its version.
RUN npm pkg delete workspaces devDependencies scripts \
 && npm ci --ignore-scripts --loglevel=error \
 && rm package-lock.json .npmrc \
 && mkdir -p node_modules/node/bin && ln -s "$(command -v node)" node_modules/node/bin/node
COPY packages/server/package.json packages/server/
COPY LICENSE ./
COPY bin/meridian bin/node-flags bin/warm-compile-cache.mjs bin/
COPY deploy/health-check.mjs deploy/init deploy/
COPY --from=bundle /opt/meridian/packages/server/dist packages/server/dist/
# The files have the modes of the checkout, which may be private.
RUN chmod -R a+rX .

FROM node:${NODE_VERSION}-bookworm-slim
ENV NODE_ENV=production \
    NODE_COMPILE_CACHE=/var/cache/meridian \
    MERIDIAN_CLUSTER=/etc/meridian/cluster.yaml \
    PATH=/opt/meridian/bin:$PATH
COPY --from=installed /opt/meridian /opt/meridian
# Platforms that choose another user, such as OpenShift, put it into group 0.
RUN install --directory --owner=node --group=root --mode=0775 /var/cache/meridian /var/lib/meridian
USER 1000:1000
# Compile the code now, as the user that runs it, because Node keeps a cache for each user. Starts
# are faster, and need no writable disk.
RUN node $(cat /opt/meridian/bin/node-flags) /opt/meridian/bin/warm-compile-cache.mjs > /dev/null
WORKDIR /var/lib/meridian
# Scratch space for restores, on disk, and writable under --read-only too.
VOLUME /tmp
EXPOSE 8001 9001
# The check reads the node's address from the cluster file. It asks only whether the node is live: a
# node that waits for its database or its peers must not be restarted.
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s --retries=3 \
  CMD ["node", "/opt/meridian/deploy/health-check.mjs", "live"]
ENTRYPOINT ["/opt/meridian/deploy/init", "meridian"]
CMD ["serve"]
