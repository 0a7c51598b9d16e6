/** What a copy of seal and data from before a rotation of the seal still has, and how each secret is replaced. */
export const exposedAfterRotation: readonly (readonly [what: string, remedy: string])[] = [
  [
    'the material of KMS keys',
    'aws kms rotate-key-on-demand, or a new key; then lockholm rekey for stored objects',
  ],
  ['the S3 root key of each account, for SSE-S3', 'move the buckets to a new KMS key with lockholm rekey'],
  ['access keys', 'create new ones and deactivate the old ones; lockholm access-key list shows their age'],
  ['the passwords of custom key stores', 'lockholm key-store disconnect, then connect'],
  ['the storage keys of unattended HSM clusters and their backups', 'move the keys’ data to a new cluster'],
  ['the data keys of volumes', 'copy the content to a new volume under a new KMS key'],
  ['the certificate authority of --tls auto', 'remove the folder tls, restart, and give clients the new one'],
];
