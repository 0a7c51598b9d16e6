/**
 * The steps to a seal that a stolen machine cannot open: docs/deployment/seal-and-auto-unseal.md. A command
 * starts in lower case, work by hand is a sentence, and words in capitals are for the reader to fill in.
 */

export const ADD_QUORUM = [
  'Have three people each run age-keygen -o KEY_FILE on their own machine, and send you the public key. If you are alone, create all three, each on its own USB drive. Never store a KEY_FILE on the server: attach its drive only to unseal, or unseal from its own machine (docs/deployment/seal-and-auto-unseal.md).',
  'lockholm seal add quorum --threshold 2 first=PUBLIC_KEY_1 second=PUBLIC_KEY_2 third=PUBLIC_KEY_3',
  'lockholm seal unseal --identity KEY_FILE_1',
  'lockholm seal unseal --identity KEY_FILE_2',
];

/** A removed slot may still open the seal from remnants of the file on disk, until the seal is rotated. */
export const ROTATE_SEAL = 'lockholm seal rotate --yes';

/** `path` MUST be quoted for the shell. */
export const moveOffMachine = (path: string): string => `mv ${path} REMOVABLE_DISK/`;

export const TAKE_RECOVERY_FOLDER = 'Take the recovery folder out of the machine, and put it in a safe.';

export const COST_OF_QUORUM =
  'After every reboot, the server serves nothing until two of the people run lockholm seal unseal.';

/** Takes the first account's root access key out of the data folder, as `lockholm init` does. */
export const MOVE_CREDENTIALS = [
  'mv DATA_FOLDER/credentials REMOVABLE_DISK/',
  'Attach that disk only while you work, and set AWS_SHARED_CREDENTIALS_FILE to the moved file, once you have checked that it has only access keys. A copy on the machine, such as in ~/.aws, undoes this step.',
];
