/**
 * Lists the secrets that stay exposed after a rotation of the seal, to anybody with an earlier copy of the
 * seal and the data. Each comes with the way to replace it.
 */
export const exposedAfterRotation: readonly (readonly [what: string, remedy: string])[] = [
  ['KMS key material', 'rotate the key, then lockholm key rekey'],
  ['the default S3 keys of existing objects', 'lockholm key rekey'],
  ['access keys', 'create new ones, deactivate the old'],
  ['passwords of key stores', 'disconnect, then connect'],
  ['unattended HSM clusters', 'lockholm key rekey to a new cluster'],
  ['data keys of volumes', 'copy the files to a new volume and KMS key'],
  ['connections to volumes', 'detach, then attach'],
  ['data keys of unfinished multipart uploads', 'abort them'],
  ['the authority of --tls auto', 'remove the folder tls, restart'],
];
