#!/usr/bin/env bash
# Imports, withdraws and rotates key material with the aws command, openssl 3 and GNU date. Run it in an empty folder.
# Use HTTPS unless the server is on this machine: only the connection authenticates the server's wrapping key.
set -euo pipefail
[ ! -e material.bin ] || { echo 'This would overwrite material.bin. Use an empty folder.' >&2; exit 1; }

# Create a key without material.
KEY=$(aws kms create-key --origin EXTERNAL --description "brought along" \
  --query KeyMetadata.KeyId --output text)
aws kms describe-key --key-id "$KEY" --query KeyMetadata.KeyState --output text    # PendingImport

# Get a wrapping key and a token. They are valid for one import within 24 hours.
(umask 077 && openssl rand -out material.bin 32)

aws kms get-parameters-for-import --key-id "$KEY" \
  --wrapping-algorithm RSAES_OAEP_SHA_256 --wrapping-key-spec RSA_4096 \
  --query '[PublicKey,ImportToken]' --output text > parameters.txt
cut -f1 parameters.txt | base64 -d > public-key.der
cut -f2 parameters.txt | base64 -d > import-token.bin

# Wrap the material, import it, and use the key.
openssl pkeyutl -encrypt -pubin -inkey public-key.der -keyform DER \
  -pkeyopt rsa_padding_mode:oaep -pkeyopt rsa_oaep_md:sha256 -pkeyopt rsa_mgf1_md:sha256 \
  -in material.bin -out wrapped.bin

aws kms import-key-material --key-id "$KEY" --import-token fileb://import-token.bin \
  --encrypted-key-material fileb://wrapped.bin --expiration-model KEY_MATERIAL_DOES_NOT_EXPIRE
aws kms describe-key --key-id "$KEY" --query KeyMetadata.KeyState --output text    # Enabled
printf 'attack at dawn' > secret.txt
aws kms encrypt --key-id "$KEY" --plaintext fileb://secret.txt \
  --query CiphertextBlob --output text | base64 -d > secret.enc
aws kms decrypt --ciphertext-blob fileb://secret.enc --query Plaintext --output text | base64 -d

# Withdraw the material.
aws kms delete-imported-key-material --key-id "$KEY"
aws kms describe-key --key-id "$KEY" --query KeyMetadata.KeyState --output text    # PendingImport

# Import it again for 30 days, wrapped as HSMs do it.
# Other users of this machine can see the temporary AES key in the arguments of `openssl enc`.
aws kms get-parameters-for-import --key-id "$KEY" \
  --wrapping-algorithm RSA_AES_KEY_WRAP_SHA_256 --wrapping-key-spec RSA_4096 \
  --query '[PublicKey,ImportToken]' --output text > parameters.txt
cut -f1 parameters.txt | base64 -d > public-key.der
cut -f2 parameters.txt | base64 -d > import-token.bin

(umask 077 && openssl rand -out aes.bin 32)
openssl enc -id-aes256-wrap-pad -iv A65959A6 -K "$(od -An -v -tx1 aes.bin | tr -d ' \n')" \
  -in material.bin -out wrapped-material.bin
openssl pkeyutl -encrypt -pubin -inkey public-key.der -keyform DER \
  -pkeyopt rsa_padding_mode:oaep -pkeyopt rsa_oaep_md:sha256 -pkeyopt rsa_mgf1_md:sha256 \
  -in aes.bin -out wrapped-aes.bin
rm aes.bin
cat wrapped-aes.bin wrapped-material.bin > wrapped.bin

aws kms import-key-material --key-id "$KEY" --import-token fileb://import-token.bin \
  --encrypted-key-material fileb://wrapped.bin \
  --valid-to "$(date -u -d '30 days' +%Y-%m-%dT%H:%M:%SZ)"
aws kms describe-key --key-id "$KEY" --query 'KeyMetadata.[KeyState,ExpirationModel,ValidTo]'
aws kms decrypt --ciphertext-blob fileb://secret.enc --query Plaintext --output text | base64 -d

# Rotate to new material. Keep both files.
(umask 077 && openssl rand -out material-2.bin 32)
aws kms get-parameters-for-import --key-id "$KEY" \
  --wrapping-algorithm RSAES_OAEP_SHA_256 --wrapping-key-spec RSA_3072 \
  --query '[PublicKey,ImportToken]' --output text > parameters.txt
cut -f1 parameters.txt | base64 -d > public-key.der
cut -f2 parameters.txt | base64 -d > import-token.bin
openssl pkeyutl -encrypt -pubin -inkey public-key.der -keyform DER \
  -pkeyopt rsa_padding_mode:oaep -pkeyopt rsa_oaep_md:sha256 -pkeyopt rsa_mgf1_md:sha256 \
  -in material-2.bin -out wrapped.bin

aws kms import-key-material --key-id "$KEY" --import-token fileb://import-token.bin \
  --encrypted-key-material fileb://wrapped.bin --expiration-model KEY_MATERIAL_DOES_NOT_EXPIRE \
  --import-type NEW_KEY_MATERIAL --key-material-description "second"
aws kms rotate-key-on-demand --key-id "$KEY"
aws kms list-key-rotations --key-id "$KEY" --include-key-material ALL_KEY_MATERIAL
aws kms decrypt --ciphertext-blob fileb://secret.enc --query Plaintext --output text | base64 -d
