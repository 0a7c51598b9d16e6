export const KEEP_CODE =
  'Keep it in a safe place, away from this machine: no HSM shows it again. A stopped HSM of an attended\n' +
  'cluster cannot be decrypted without this code, and a lost code cannot be recovered.';
