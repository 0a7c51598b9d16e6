#!/bin/bash
# build-image.sh docker|podman TARBALL [OPTION...]: builds the image lockholm:VERSION-linux-ARCH from a Linux
# tarball, and fails unless the image's /opt/lockholm has exactly the tarball's files. The options go to the
# build. An image for another architecture than the machine's needs emulation (binfmt_misc).
set -euo pipefail

engine=$1 tarball=$2
shift 2
name=$(basename "$tarball" .tgz)
image=lockholm:${name#lockholm-}
arch=${name##*-}
platform=linux/${arch/x64/amd64}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

install -d -m 755 "$work/build/lockholm" "$work/empty"
tar -xzpf "$tarball" --strip-components 1 -C "$work/build/lockholm"
# The named context replaces the Containerfile's stage `build`. Podman's default format has no health check.
BUILDAH_FORMAT=docker "$engine" build --file "$(dirname "$0")/../../Containerfile" --platform "$platform" \
  --build-context "build=$work/build" --tag "$image" "$@" "$work/empty"

container=$("$engine" create --pull never --platform "$platform" "$image")
"$engine" cp "$container:/opt/lockholm" "$work/in-image"
"$engine" rm --volumes "$container" > /dev/null
diff --recursive "$work/build/lockholm" "$work/in-image"
echo "The image $image has the files of $tarball."
