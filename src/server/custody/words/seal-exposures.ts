/** The secrets that a copy of seal and data from before a rotation still has, and how to replace each. */
export const exposedAfterRotation: readonly (readonly [what: string, remedy: string])[] = [
  ['KMS key material', 'rotate the key, then lockholm key rekey'],
  ['default S3 keys', 'lockholm key rekey to a new KMS key'],
  ['access keys', 'create new ones, deactivate the old'],
  ['passwords of key stores', 'disconnect, then connect'],
  ['unattended HSM clusters', 'lockholm key rekey to a new cluster'],
  ['data keys of volumes', 'copy the files to a new volume and KMS key'],
  ['connections to volumes', 'detach, then attach'],
  ['data keys of unfinished multipart uploads', 'abort them'],
  ['the authority of --tls auto', 'remove the folder tls, restart'],
];
