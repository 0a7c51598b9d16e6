/**
 * The steps that custody answers recommend so that a stolen machine cannot unseal the server: see
 * docs/deployment/seal-and-auto-unseal.md. A command starts in lower case, a manual step is a sentence, and
 * words in capitals are placeholders.
 */

/** The steps that let two of three people unseal the server, and verify their shares. */
export const ADD_QUORUM = [
  'Have three people each run age-keygen -o KEY_FILE on their own machine, and send you the public key. If you are alone, create all three, each on its own USB drive. Never store a KEY_FILE on the server: attach its drive only to unseal, or unseal from its own machine (docs/deployment/seal-and-auto-unseal.md).',
  'lockholm seal add quorum --threshold 2 first=PUBLIC_KEY_1 second=PUBLIC_KEY_2 third=PUBLIC_KEY_3',
  'lockholm seal unseal --identity KEY_FILE_1',
  'lockholm seal unseal --identity KEY_FILE_2',
];

/**
 * The step that rotates the seal. Until then, a slot (a way to unseal) that was removed may still work with
 * remnants of the old file on disk.
 */
export const ROTATE_SEAL = 'lockholm seal rotate --yes';

/** Returns the command that moves a file to a removable disk. `path` MUST be quoted for the shell. */
export const moveOffMachine = (path: string): string => `mv ${path} REMOVABLE_DISK/`;

export const TAKE_RECOVERY_FOLDER =
  'Take the recovery folder out of the machine, and put it in a safe. A CLI that uses the credentials in that folder needs other credentials first: docs/deployment/production-setup.md#4-store-the-recovery-folder.';

export const COST_OF_QUORUM =
  'After every reboot, the server serves nothing until two people run lockholm seal unseal.';

/**
 * The steps that take the first account's root access key out of the data folder, as `lockholm init` does.
 */
export const MOVE_CREDENTIALS = [
  'mv DATA_FOLDER/credentials REMOVABLE_DISK/',
  'Attach that disk only while you work, and set AWS_SHARED_CREDENTIALS_FILE to the moved file, once you have checked that it has only access keys. A copy on the machine, such as in ~/.aws, undoes this step.',
];
