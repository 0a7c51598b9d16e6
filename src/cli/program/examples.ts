/**
 * The examples that `--help` shows, as they are typed after `lockholm`. A line that begins with `#` explains
 * the next one. A command shows all of its examples, and a group of commands shows only its first example.
 * test/architecture/help.test.ts fails if a command has no example, or if an example does not parse.
 */
export const EXAMPLES = `
# Set up a server, and answer its questions.
init
# Replace a lost server or machine, from its recovery folder.
init --restore /media/safe/lockholm
# Replace a compromised server, from a backup that the attacker could not change.
init --restore /media/safe/lockholm --from /var/tmp/run --stolen
# Set up a key host for a new server.
init --as key-host --server 10.0.0.5 --recovery-folder /media/safe/key-host
# Set up a key host for a server that already has data.
init --as key-host --server 10.0.0.5 --recovery-folder /media/safe/key-host --existing-seal /media/old/seal
# On another machine, set up an off-site backup.
init --as off-site-backup --server keys.example.com --folder /mnt/copies
# Add single sign-on to an existing server.
init --sign-in https://id.example.com --sign-in-client lockholm --sign-in-operator us --administrators admins

serve --config /etc/lockholm/lockholm.yaml
# Start a server for tests, which discards all data when it stops.
serve --dev --data :memory:

# Sign in with the command that init printed. A new user also needs to be in a group that has a role.
# Without an identity provider, use aws iam create-user, attach-user-policy and create-access-key instead.
login https://keys.example.com:4566
# Use a join file from an operator whom you trust.
login payroll.join --trust-sender
logout
console --open

# See what would be copied, and then copy it.
migrate objects s3://invoices s3://invoices --source-profile old --profile new --dryrun
migrate objects s3://invoices s3://invoices --source-profile old --profile new
migrate ciphertexts secrets/ --source-profile old --profile new --map-key alias/app=alias/app

key create invoices --user billing --rotate-days 365
key encrypt invoices 42.pdf --context invoice=42
key encrypt invoices - --output archive.tar.enc
key decrypt invoices 42.pdf.enc --context invoice=42
key decrypt invoices archive.tar.enc --output -
key import invoices my-key.bin
key import releases private-key.pem --user build
key reimport invoices my-key.bin --expires-in 365
key list
key list --unused 90
key list --at-risk
key rotate invoices
key rotate invoices --material new-key.bin
key disable invoices
key enable invoices
key delete invoices --days 30
key acknowledge invoices
# Re-encrypt the bucket orders under the key orders-2.
key rekey orders --key orders-2

volume connect vol-0123456789abcdef0 --socket disk.sock
volume revoke vol-0123456789abcdef0 arn:aws:iam::111122223333:role/web

# Show why the last denied request was denied.
policy explain
# As a tenant, find a denial by its error message.
policy explain "user/ana is not authorized to perform: kms:Decrypt" --profile shop
policy who-can kms:Decrypt alias/payroll
policy who-can s3:GetObject s3://invoices --profile shop
policy remove-statement arn:aws:s3:::invoices AllowPartner
policy reset arn:aws:kms:us-east-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab
policy decide policies.jsonl

custody ask "US government" alias/payroll
custody ask stolen-server s3://invoices --why
custody compare
custody report
custody report alias/payroll --html report.html
custody aws --profile production --html report.html
custody verify report.json --key "$LOG_KEY" --show
# You are in Germany, and run the server for your own data on a US company’s machine in Germany.
custody declare --self-hosted yes --jurisdiction DE --provider "Acme Hosting" --provider-jurisdiction US,DE
# You run the server for customers, on your own premises.
custody declare --self-hosted no --jurisdiction DE --provider nobody
custody receipt add master.wrapped.receipt

audit tail --key s3://invoices --since 1h
audit show 1234abcd-12ab-34cd-56ef-1234567890ab
audit who alias/payroll --day today
audit verify
audit checkpoint
# See what would be kept. To do it, add --yes.
audit repair
audit export log.jsonl --profile shop
audit operator --profile shop

# List the server's problems, and how to fix them.
status --check
doctor

backup drill --seal /media/safe/lockholm/seal
# Restore a deleted object.
backup retrieve s3://invoices/2026/11.pdf --at 2026-11-24T15:45:00Z --profile ana
backup init /mnt/backups/lockholm
backup create /mnt/backups/lockholm-on-demand/before-upgrade
backup list
backup verify /mnt/backups/lockholm
backup hand-over
# Restore a copy. To replace a lost server, use lockholm init --restore.
backup restore /mnt/backups/lockholm --data past --seal /mnt/seal/seal --at 2026-11-24T15:45:00Z
backup promote
backup carry-over /mnt/backups/lockholm /mnt/backups/second
backup mark-lost vol-0123456789abcdef0
backup prune --now
backup delete "$BACKUP_ID" --yes

# See what is lost and what would be done, and then do it.
recover
recover --yes

seal show --check
seal add quorum --threshold 2 "ana=$ANA" "ben=$BEN" "cho=$CHO"
seal remove file
seal rotate --yes
seal save
seal share ben | age --decrypt -i ben.key | lockholm seal unseal
seal create /mnt/seal/seal
seal unseal --identity ana.key
# Read the key host's code from standard input.
seal move --machine - --yes

# Create an account for a team or a customer. Colleagues do not need their own accounts: see lockholm login --help.
account create --name payroll --out payroll.join
account list
account suspend payroll
account resume payroll
account secure --profile payroll
account remove-person ana@example.com --profile keys-administrators
account create-access-key payroll --out payroll.join
account access-key list --account payroll
account access-key rename AKIAIOSFODNN7EXAMPLE billing
account access-key deactivate AKIAIOSFODNN7EXAMPLE
account access-key activate AKIAIOSFODNN7EXAMPLE
account join-code 111122223333
account recipient "$RECIPIENT" --profile shop
account announce-recipient shop "$RECIPIENT" --request shop.json --by ana --reason "Keys lost"

machine list
# Mark a host as lost. If you have its recovery folder, use lockholm init --restore instead.
machine mark-lost volume-host
machine remove "$MACHINE_ID" --profile shop
# Read the machine's code from standard input.
machine add -
# Enroll an off-site backup machine: first on the server, and then on that machine.
machine add off-site-backup
machine add server
machine code
# See which keys were used in the last week, and then revoke the servers' access.
machine revoke-access --dry-run --since 7d
machine revoke-access

admin set log-level=debug
admin wait
admin heartbeat --config /etc/lockholm.yaml
admin reload
admin reload --request settings.json --by ana --reason "Pods sign in"
admin upgrade --config /etc/lockholm/lockholm.yaml
admin domain rotate --wait
admin domain revoke-sessions --yes
admin storage usage
admin storage limit payroll 500GiB
admin storage erase
admin storage allow-incomplete-listings AKIAIOSFODNN7EXAMPLE
admin scrub
admin ca restore
admin ca replace
admin clock acknowledge --yes
admin completion > ~/.local/share/bash-completion/completions/lockholm

key-store create vault
key-store create vault --secrets /media/usb
key-store create home --proxy https://xks.example.com --proxy-file proxy.json
key-store connect vault
key-store disconnect vault
key-store list
key-store drill vault --secrets lockholm-secrets
key-store unlock vault
key-store restore vault --secrets lockholm-secrets

hsm info --key-store vault
hsm unlock --unlock-code-file unlock-code.txt
hsm unlock-code replace --unlock-code-file new-code.txt
hsm cluster-key replace
hsm certificate show > cluster.crt
hsm certificate renew --signed-cert renewed.crt
hsm backup
hsm mark-lost hsm-abcdefg2345
hsm mode manual
hsm tamper-answer zeroize-always
hsm quorum 2
# List the requests, and then approve one.
hsm approve --user bob
hsm approve "$REQUEST" --user bob
hsm device check safe --devices devices.yaml --pin-file pin.txt
hsm device login --pin-file pin.txt
hsm user create --username alice --role crypto-user
hsm user list
hsm user delete --username alice
hsm user change-password --user alice
hsm member list
hsm member approve hsm-abcdefg2345 --joining 10.0.0.7 --identity "$IDENTITY"
hsm key generate-symmetric aes --label payroll --user alice
hsm key generate-symmetric generic-secret --label tokens --user alice
hsm key generate-asymmetric-pair rsa --public-label release-public --private-label release --user alice
hsm key generate-asymmetric-pair ec --curve secp384r1 --public-label web-public --private-label web --user alice
hsm key generate-file --filter attr.label=release-public --path release.pem --user alice
hsm key set-attribute --filter attr.label=safe --name trusted --value true --user admin
hsm key list --user alice
hsm key delete --filter attr.label=payroll --user alice
hsm key import pem --label partner --path partner.pem --user alice
hsm key wrap rsa-oaep --payload-filter attr.label=ledger --wrapping-filter attr.label=partner --path ledger.wrapped --user alice
hsm key wrap rsa-aes --payload-filter attr.label=ledger --wrapping-filter attr.label=partner --path ledger.wrapped --user alice
hsm key wrap aes-no-pad --payload-filter attr.label=ledger --wrapping-filter attr.label=safe --path ledger.wrapped --user alice
hsm key wrap aes-zero-pad --payload-filter attr.label=ledger --wrapping-filter attr.label=safe --path ledger.wrapped --user alice
hsm key unwrap rsa-oaep --filter attr.label=inbox --data-path ledger.wrapped --label ledger --user alice
hsm key unwrap rsa-aes --filter attr.label=inbox --data-path ledger.wrapped --label ledger --user alice
hsm key unwrap aes-no-pad --filter attr.label=safe --data-path ledger.wrapped --label ledger --user alice
hsm key unwrap aes-zero-pad --filter attr.label=safe --data-path ledger.wrapped --label ledger --user alice
hsm key export-to-kms archive --filter attr.label=archive --user alice
hsm key receipts --filter attr.label=archive --user alice
hsm key share --filter attr.label=payroll --username bob --user alice
hsm key unshare --filter attr.label=payroll --username bob --user alice
hsm crypto encrypt aes-gcm --filter attr.label=payroll --in secret.txt --out secret.enc --user alice
hsm crypto decrypt aes-gcm --filter attr.label=payroll --in secret.enc --user alice
hsm crypto sign ecdsa --key-filter attr.label=web --data-path note.txt --user alice
hsm crypto sign rsa-pkcs --key-filter attr.label=release --data-path note.txt --user alice
hsm crypto sign rsa-pkcs-pss --key-filter attr.label=release --data-path note.txt --user alice
hsm crypto sign ed25519 --key-filter attr.label=mail --data-path note.txt --user alice
hsm crypto verify ecdsa --key-filter attr.label=web-public --data-path note.txt --signature "$SIGNATURE" --user alice
hsm crypto verify rsa-pkcs --key-filter attr.label=release-public --data-path note.txt --signature "$SIGNATURE" --user alice
hsm crypto verify rsa-pkcs-pss --key-filter attr.label=release-public --data-path note.txt --signature "$SIGNATURE" --user alice
hsm crypto verify ed25519 --key-filter attr.label=mail-public --data-path note.txt --signature "$SIGNATURE" --user alice
hsm pkcs11 --socket hsm.sock
hsm receipt verify ledger.wrapped.receipt --trust-anchor customerCA.crt --cluster-certificate cluster.crt
hsm audit list
hsm audit save --path audit.log
hsm audit verify audit.log --public-key audit.log.pem
hsm zeroize hsm-abcdefg2345 --user admin
hsm cluster activate --unlock-code-file unlock-code.txt
hsm cluster zeroize --cluster-id cluster-abcdefg2345 --user admin

xks create aws
xks list
xks add-key aws payroll
xks remove-key aws payroll
xks rotate aws --file new.xks.json
xks revoke aws "$OLD_ID"
xks delete aws

custodians set rules.yaml --request rules.json --by ana --reason "No operator acts alone"
custodians show
custodians approve rules.json --key ~/.ssh/id_ed25519
custodians run rules.json
# List the actions that await review, and then sign a finding on one.
custodians review
custodians review "$ACTION" --verdict justified --note "Contract 17" --key ~/.ssh/id_ed25519

orders open s3://mail/2026/ --account shop --authority "Example Court" --jurisdiction US --basis "search warrant 12-345" --document warrant.pdf --recipient "$RECIPIENT"
orders request 0123456789ab --key ~/.ssh/id_ed25519
orders reject 0123456789ab --reason "The scope is wider than the warrant."
orders delay 0123456789ab --notice-on 2027-03-01 --request delay.json --by ana --reason "The court renewed it."
orders list
orders show 0123456789ab
orders export 0123456789ab > archive.age
orders discard 0123456789ab
orders report --from 2026-01-01
`;
