#!/bin/bash
# server.sh COMMAND...: checks an installed package with the AWS CLI. COMMAND runs Lockholm from any folder.
# The script starts a trial server, stores an encrypted object, and requires that the kernel's sandbox keeps
# the API process from reading the seal.
set -euo pipefail

work=$(mktemp -d)
cd "$work"
mkdir seal
# The server gets a process group, so that the signal also reaches a server that npx has started.
setsid "$@" serve --listen 127.0.0.1:0 --console-listen off --seal "$work/seal/seal" &
server=$!
trap 'kill -- "-$server"; while kill -0 -- "-$server" 2> /dev/null; do sleep 0.1; done; rm -rf "$work"' EXIT
until [ -e data/config ]; do
  kill -0 "$server"
  sleep 0.1
done
"$@" admin wait

export AWS_SHARED_CREDENTIALS_FILE=$work/data/credentials AWS_CONFIG_FILE=$work/data/config
"$@" key create smoke
aws s3 mb s3://smoke
echo 'attack at dawn' | aws s3 cp - s3://smoke/plan --sse aws:kms --sse-kms-key-id alias/smoke
[ "$(aws s3 cp s3://smoke/plan -)" = 'attack at dawn' ]
if grep --recursive --files-with-matches 'attack at dawn' data; then exit 1; fi
"$@" status --details | grep 'Landlock ABI .* cannot read the seal'
