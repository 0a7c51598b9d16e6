#!/usr/bin/env bash
# Renews the cluster's certificate, before or after it expires. All HSMs must be unlocked.
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"

# The key and subject must stay the same. A restored cluster has the id of the original cluster in its subject.
# If the CA's own certificate has changed, add --new-trust-anchor.
lockholm hsm certificate show | openssl x509 -pubkey -noout > cluster-key.pem
openssl x509 -new -force_pubkey cluster-key.pem -subj "/CN=$CLUSTER/O=Lockholm HSM cluster" -days 3652 \
  -CA customerCA.crt -CAkey customerCA.key -out renewed.crt
lockholm hsm certificate renew --signed-cert renewed.crt --user admin --password-file admin-password.txt
