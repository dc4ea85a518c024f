# Builds the image of a node. Run this in the repository: docker build --file contrib/docker/Dockerfile --tag raftkv .
FROM node:22-bookworm-slim AS build
WORKDIR /src
COPY . .
RUN npm run pack -- /packed

FROM node:22-bookworm-slim
COPY --from=build /packed /packed
RUN npm install --global --no-audit --no-fund /packed/raftkv-[0-9]*.tgz \
    && rm -rf /packed /root/.npm \
    && install --directory --owner=node --group=node --mode=0700 /var/lib/raftkv
USER node
# Every setting has an environment variable; see docs/reference/settings.md.
ENV RAFTKV_DATA_DIR=/var/lib/raftkv
VOLUME /var/lib/raftkv
EXPOSE 7401 7501
# On SIGTERM a node hands over leadership, finishes its writes and takes a checkpoint. Allow for that with --stop-timeout 30.
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s \
    CMD ["node", "--eval", "fetch('http://127.0.0.1:7401/health').then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))"]
ENTRYPOINT ["raftkv", "node", "start"]
