#!/usr/bin/env bash
# Creates a cluster of one HSM under your own CA, as on AWS.
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"

[ -z "$(ls)" ] || { echo 'This could overwrite secrets. Use an empty folder.' >&2; exit 1; }

# Any subnet ids are accepted. They stand for the zones a and b.
CLUSTER=$(aws cloudhsmv2 create-cluster --hsm-type hsm2m.medium --mode NON_FIPS \
  --subnet-ids subnet-0a1b2c3d subnet-4e5f6071 --query Cluster.ClusterId --output text)
await State UNINITIALIZED
aws cloudhsmv2 create-hsm --cluster-id "$CLUSTER" --availability-zone us-east-1a
await 'Hsms[0].State' ACTIVE

# Create a CA, and sign the cluster's request with its subject unchanged. Keep customerCA.key offline afterwards.
(umask 077 && openssl genrsa -out customerCA.key 2048)
openssl req -new -x509 -days 3652 -key customerCA.key -subj "/CN=Example customer CA" -out customerCA.crt

cluster Certificates.ClusterCsr > cluster.csr
openssl req -in cluster.csr -noout -verify -subject
openssl x509 -req -days 3652 -in cluster.csr -CA customerCA.crt -CAkey customerCA.key -CAcreateserial \
  -out customerHsmCertificate.crt
aws cloudhsmv2 initialize-cluster --cluster-id "$CLUSTER" \
  --signed-cert file://customerHsmCertificate.crt --trust-anchor file://customerCA.crt
await State INITIALIZED

# Show the certificates that the HSM presents.
HSM=$(cluster 'Hsms[0].EniIp')
# The address has a port if the HSM is on another machine than the server.
[[ $HSM == *:* ]] && address=$HSM || address=$HSM:2223
openssl s_client -connect "$address" -alpn lockholm-hsm/3 -showcerts < /dev/null > shown.txt 2> /dev/null
grep -E '^ *[01] s:' shown.txt

# Activation creates the user admin and the unlock code. Without that code, a restart loses every key.
export LOCKHOLM_HSM="$HSM" LOCKHOLM_HSM_TRUST_ANCHOR="$PWD/customerCA.crt"
lockholm hsm info

(umask 077 && openssl rand -hex 16 > admin-password.txt)
lockholm hsm cluster activate --password-file admin-password.txt --unlock-code-file unlock-code.txt
await State ACTIVE
declare -p CLUSTER LOCKHOLM_HSM LOCKHOLM_HSM_TRUST_ANCHOR > cluster.env
