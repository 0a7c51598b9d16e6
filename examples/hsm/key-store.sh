#!/usr/bin/env bash
# Creates a key store with the aws command, then disconnects and connects it.
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"

# KMS logs in as the crypto user kmsuser.
(umask 077 && openssl rand -hex 16 > kmsuser-password.txt)
lockholm hsm user create --username kmsuser --role crypto-user --new-password-file kmsuser-password.txt \
  --user admin --password-file admin-password.txt

STORE=$(aws kms create-custom-key-store --custom-key-store-name payroll --cloud-hsm-cluster-id "$CLUSTER" \
  --trust-anchor-certificate file://customerCA.crt --key-store-password "$(cat kmsuser-password.txt)" \
  --query CustomKeyStoreId --output text)

# store FIELD: prints a member of the key store
store() { aws kms describe-custom-key-stores --custom-key-store-id "$STORE" --query "CustomKeyStores[0].$1" --output text; }
awaitStore() { until [ "$(store ConnectionState)" = "$1" ]; do sleep 0.5; done; }

# On connecting, KMS replaces the password with one that only it has.
aws kms connect-custom-key-store --custom-key-store-id "$STORE"
awaitStore CONNECTED

# Create and use a key. The HSM's audit log shows its creation.
KEY=$(aws kms create-key --origin AWS_CLOUDHSM --custom-key-store-id "$STORE" --query KeyMetadata.KeyId --output text)
aws kms describe-key --key-id "$KEY" --query 'KeyMetadata.[Origin,CustomKeyStoreId,KeyState]' --output text

printf 'attack at dawn' > plain.txt
aws kms encrypt --key-id "$KEY" --plaintext fileb://plain.txt --query CiphertextBlob --output text | base64 -d > sealed
aws kms decrypt --ciphertext-blob fileb://sealed --query Plaintext --output text | base64 -d
lockholm hsm audit list --first 1 --user admin --password-file admin-password.txt | grep -E 'GENERATE_KEY +ok +kmsuser'

# On disconnecting, the HSMs discard the password.
aws kms disconnect-custom-key-store --custom-key-store-id "$STORE"
! aws kms decrypt --ciphertext-blob fileb://sealed  # KMSInvalidStateException
awaitStore DISCONNECTED
aws kms describe-key --key-id "$KEY" --query KeyMetadata.KeyState --output text

# So unlike on AWS, connecting again needs a new password.
(umask 077 && openssl rand -hex 16 > kmsuser-password.txt)
lockholm hsm user change-password --username kmsuser --new-password-file kmsuser-password.txt \
  --user admin --password-file admin-password.txt
aws kms update-custom-key-store --custom-key-store-id "$STORE" --key-store-password "$(cat kmsuser-password.txt)"
aws kms connect-custom-key-store --custom-key-store-id "$STORE"
awaitStore CONNECTED
aws kms decrypt --ciphertext-blob fileb://sealed --query Plaintext --output text | base64 -d
