# A container image that holds the output of `npm run package`. docs/getting-started/docker.md says how to build and run it.
# tools/release/build-image.sh replaces the stage `build` with the files of a finished tarball.
FROM docker.io/library/node:24-trixie-slim AS build
# The Node that Lockholm is built with, and runs on, needs libatomic.
RUN apt-get update && apt-get install -y --no-install-recommends libatomic1
WORKDIR /build
COPY . .
RUN npm run package -- --arch "$(node --print process.arch)" --no-deb --compression 0 \
 && mkdir /lockholm \
 && tar -xzf release/lockholm-*-linux-*.tgz --strip-components 1 -C /lockholm \
 && rm -rf release node_modules console/node_modules /root/.npm

FROM docker.io/library/debian:trixie-slim
# The home folder is not /data, because commands and shells obey its files, and the confined API process
# can write there.
# A new named volume takes the owner and mode of the folder on which it is mounted.
RUN apt-get update \
 && apt-get install -y --no-install-recommends libatomic1 \
 && rm -rf /var/lib/apt/lists/* \
 && groupadd --gid 4566 lockholm \
 && useradd --uid 4566 --gid 4566 --home-dir /nonexistent --no-create-home --shell /usr/sbin/nologin lockholm \
 && install -d -o lockholm -g lockholm -m 700 /data /seal /backup /hsm-files
COPY --from=build /lockholm /opt/lockholm
ENV PATH=/opt/lockholm/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
ENV LOCKHOLM_DATA=/data
ENV XDG_STATE_HOME=/data/.local/state
ENV LOCKHOLM_LISTEN="[::]:4566"
USER 4566:4566
VOLUME /data
EXPOSE 4566
EXPOSE 4567
EXPOSE 10809
HEALTHCHECK --interval=5s --start-period=60s CMD ["lockholm", "admin", "wait", "--timeout", "5"]
ENTRYPOINT ["lockholm"]
CMD ["serve"]
