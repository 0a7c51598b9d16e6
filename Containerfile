# A container image of Lockholm: docker build -f Containerfile -t lockholm .
# docs/try/containers.md says how to run it.
FROM docker.io/library/node:24-trixie-slim AS build
WORKDIR /build
COPY . .
# The build bundles what it needs of AWS's SDK, so only the manifests and licences of its 60 MB are kept.
RUN npm ci --ignore-scripts --prefer-offline --no-audit --no-fund \
 && npm run build \
 && npm run console \
 && node tools/notices.mjs > THIRD-PARTY-NOTICES \
 && npm prune --omit=dev --ignore-scripts --no-audit --no-fund \
 && rm -rf node_modules/node-linux-*/include node_modules/node-linux-*/share node_modules/node-linux-*/lib \
 && rm -rf node_modules/@aws-sdk/*/dist-* node_modules/@smithy/*/dist-* \
 && mkdir -p /lockholm/console \
 && mv console/dist /lockholm/console/ \
 && mv bin dist node_modules package.json LICENSE THIRD-PARTY-NOTICES /lockholm/

FROM docker.io/library/debian:trixie-slim
RUN apt-get update \
 && apt-get install -y --no-install-recommends libatomic1 \
 && rm -rf /var/lib/apt/lists/* \
 && useradd --uid 4566 --home-dir /data --no-create-home --shell /usr/sbin/nologin lockholm \
 && install -d -o lockholm -g lockholm -m 700 /data
COPY --from=build /lockholm /opt/lockholm
ENV PATH=/opt/lockholm/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
ENV LOCKHOLM_DATA=/data
ENV LOCKHOLM_LISTEN=0.0.0.0:4566
USER lockholm
VOLUME /data
EXPOSE 4566
EXPOSE 4567
EXPOSE 10809
HEALTHCHECK --interval=10s --start-period=30s --start-interval=500ms CMD ["lockholm", "admin", "wait", "--timeout", "5"]
ENTRYPOINT ["lockholm"]
CMD ["serve"]
