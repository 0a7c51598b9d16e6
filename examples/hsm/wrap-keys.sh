#!/usr/bin/env bash
# Exports keys under other keys, and brings them back.
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"

export LOCKHOLM_HSM_USER=alice LOCKHOLM_HSM_PASSWORD="$(cat alice-password.txt)"

# Wrap a key, verify the HSM's receipt, and unwrap the copy.
lockholm hsm key generate-symmetric aes --label travels --extractable
lockholm hsm key generate-symmetric aes --label envelope --usage wrap --unwrap-template class=secret-key key-type=aes
lockholm hsm key wrap aes-zero-pad --payload-filter attr.label=travels --wrapping-filter attr.label=envelope \
  --path travels.wrapped
lockholm hsm receipt verify travels.wrapped.receipt --cluster-certificate customerHsmCertificate.crt
lockholm hsm key unwrap aes-zero-pad --filter attr.label=envelope --data-path travels.wrapped --label travelled

# Back up a key so that it never comes back readable. `ledger` leaves only under a key that an administrator trusts.
# `safe` never leaves, so the file opens only in this cluster, or in one that is restored from its backups.
# Keep the file: the restored key cannot be wrapped again.
lockholm hsm key generate-symmetric aes --label safe --usage wrap
lockholm hsm key generate-symmetric aes --label ledger --extractable --attributes wrap-with-trusted=true
lockholm hsm key set-attribute --filter attr.label=safe --name trusted --value true \
  --user admin --password-file admin-password.txt
lockholm hsm key wrap aes-zero-pad --payload-filter attr.label=ledger --wrapping-filter attr.label=safe --path ledger.wrapped
lockholm hsm key unwrap aes-zero-pad --filter attr.label=safe --data-path ledger.wrapped --label ledger-restored
