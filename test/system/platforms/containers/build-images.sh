#!/usr/bin/env bash
# Builds the image with Podman, after making stand-ins for the base images, so that no image registry is needed.
# images.ts runs it in namespaces, with: a Debian root folder, a folder of downloads, the folder for the archives, and the
# guide's command that builds the image.
set -euo pipefail
debian=$1 downloads=$2 out=$3 build=$4
trap '[ $? = 0 ] || cat "$log" >&3' EXIT
log=$(mktemp)
exec 3>&2 > "$log" 2>&1

. "$(dirname "$0")/podman.sh"
# Builds fetch packages through the machine's network.
podman() { if [ "$1" = build ]; then command podman build --network host "${@:2}"; else command podman "$@"; fi; }

tar -C "$debian" -c . |
  podman import --change ENV=PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin - docker.io/library/debian:trixie-slim

# Like the official one, this has Node 24 and npm. It also uses the machine's registry and certificate authorities.
cp "${NODE_EXTRA_CA_CERTS:-/etc/ssl/certs/ca-certificates.crt}" "$downloads/ca.pem"
podman build -t docker.io/library/node:24-trixie-slim -f - "$downloads" << END
FROM docker.io/library/debian:trixie-slim
ADD node-linux-*.tgz /opt/node/
ADD npm-*.tgz /opt/npm/
COPY ca.pem /opt/
RUN ln -s /opt/node/package/bin/node /usr/local/bin/ && ln -s /opt/npm/package/bin/npm-cli.js /usr/local/bin/npm
ENV NODE_EXTRA_CA_CERTS=/opt/ca.pem npm_config_registry=$(cat "$downloads/registry")
END

# Like the official one, this creates the user and database that its variables name, in an empty volume.
cat > "$downloads/entrypoint" << 'END'
#!/bin/sh -e
if [ ! -e "$PGDATA/PG_VERSION" ]; then
  initdb --username "$POSTGRES_USER" --pwfile "$POSTGRES_PASSWORD_FILE" --encoding UTF8 --no-sync $POSTGRES_INITDB_ARGS
  echo "host all all all scram-sha-256" >> "$PGDATA/pg_hba.conf"
  echo "CREATE DATABASE $POSTGRES_USER" | postgres --single postgres
fi
exec postgres -c listen_addresses='*'
END
podman build --format docker -t docker.io/library/postgres:15 -f - "$downloads" << 'END'
FROM docker.io/library/debian:trixie-slim
COPY postgres /usr/local
COPY entrypoint /
ENV PGDATA=/var/lib/postgresql/data
RUN chmod +x /entrypoint && useradd --uid 999 postgres && install -d -o postgres -m 700 $PGDATA
USER postgres
STOPSIGNAL SIGINT
ENTRYPOINT ["/entrypoint"]
END

# The first process of each pod only waits.
podman build -t localhost/pause:1 -f - "$downloads" << 'END'
FROM docker.io/library/debian:trixie-slim
ENTRYPOINT ["sleep", "infinity"]
END

eval "$build"
podman save --output "$out/lockholm.tar" localhost/lockholm
podman save --output "$out/postgres.tar" docker.io/library/postgres:15
podman save --output "$out/pause.tar" localhost/pause:1
