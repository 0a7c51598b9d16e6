/**
 * The advice that is printed with an HSM cluster's new unlock code, the secret that decrypts the HSMs' files.
 */
export const KEEP_CODE =
  'Keep it in a safe place, away from this machine: no HSM shows it again. A stopped HSM of a manually unlocked\n' +
  'cluster cannot be decrypted without this code, and a lost code cannot be recovered.\n' +
  'The custody report assumes that only you have it. If you save it on the machine of the server or of the HSMs,\n' +
  'tag the cluster: "Where the secrets are" in docs/kms/custom-key-stores.md.';
