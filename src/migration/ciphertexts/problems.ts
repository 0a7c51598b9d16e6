/**
 * The problems that are reported when a KMS ciphertext from the source cannot be adopted, that is, made
 * decryptable at the destination. An `incomplete` problem makes the command exit with 3. A `listed` problem
 * is only a note.
 */
import { KEY_ID_TAG } from '@lockholm/base/aws/migration';
import { accountInArn } from '@lockholm/base/ids';
import type { Problem } from '../copier/contract.ts';
import { isKeyArn } from './keys.ts';

export type Outcome = Omit<Problem, 'subject'>;

export const INVALID = 'InvalidCiphertextException';

const AGAIN = 'Then run the command again.';
const USE_STDIN = 'If one has a ciphertext, such as the output of aws kms encrypt, pass that with --stdin.';
const listed = (cause: string, advice: string): Outcome => ({ cause, advice, isIncomplete: false });
const incomplete = (cause: string, advice: string): Outcome => ({ cause, advice, isIncomplete: true });

export const skipped = listed(
  'skipped',
  `These files have no KMS ciphertext of a known format. ${USE_STDIN}`,
);
export const link = listed('symbolic-link', 'These symbolic links were not followed. Name their targets.');

export const nothingFound = incomplete(
  'nothing-found',
  `No KMS ciphertext of a known format was found in these. ${USE_STDIN}`,
);
export const serviceContext = incomplete(
  'service-context',
  'These have a ciphertext whose encryption context belongs to an AWS service. It is not adopted.',
);
export const partlyUnderstood: Outcome = {
  ...incomplete(
    'partly-understood',
    'These files were only partly understood, and may have ciphertexts that were not adopted. The usual causes ' +
      'are several messages in one file, an unsupported keyring, damaged metadata, or a SOPS file over 8 MiB. ' +
      'Pass their ciphertexts with --stdin, and leave the files out.',
  ),
  namesAll: true,
};
export const notUnderstood: Outcome = {
  ...incomplete(
    'not-understood',
    'These files have ciphertexts, but were not understood, and none was adopted. Save them as UTF-8, without ' +
      `a byte order mark and with Unix line ends. ${AGAIN}`,
  ),
  namesAll: true,
};
export const unreadable = incomplete(
  'unreadable',
  `These files or folders could not be read. Check them. ${AGAIN}`,
);
export const badLine = incomplete(
  'bad-line',
  'Each line must be JSON with a CiphertextBlob in base64, and may have an EncryptionContext and a KeyId.',
);
export const malformed = incomplete(
  'malformed',
  'These have a ciphertext or a key name whose length KMS does not allow. Check whether they are damaged.',
);
export const tooMany = incomplete(
  'too-many-ciphertexts',
  'These have more than 100 ciphertexts, and none was adopted. If they are genuine, pass them with --stdin.',
);
export const adoptedDifferently = incomplete(
  'adopted-differently',
  'These have a ciphertext that already belongs to another key here, or has another plaintext. That cannot be ' +
    'changed. Use the earlier mapping, or look for AdoptCiphertext in the audit log.',
);

export const unmappedKey = (arn: string): Outcome =>
  incomplete(
    `unmapped-key:${arn}`,
    `These have a ciphertext under the source key ${arn}, which is not mapped. Add it with --map-key. ${AGAIN}`,
  );

/** Returns what makes `name` refer to a key at the destination. */
function remedyFor(name: string, keyArn: string): string {
  const account = accountInArn(name);
  if (account !== '' && account !== accountInArn(keyArn))
    return `Migrate into an account with the number ${account}, or encrypt them again under the new key.`;
  return isKeyArn(name)
    ? `Create a key with that ID in that Region, with the tag ${KEY_ID_TAG}, and map the source key to it. For a multi-Region key, create the replica.`
    : 'Make that name refer to the mapped key, for example by creating the alias.';
}

export const namesOtherKey = (name: string, keyArn: string): Outcome =>
  incomplete(
    `names-other-key:${name}`,
    `These were not adopted, because their clients ask for the key ${name}, and would not use ${keyArn}. ` +
      `${remedyFor(name, keyArn)} ${AGAIN}`,
  );

export const refusedAtSource = (code: string): Outcome =>
  incomplete(
    `refused-at-source:${code}`,
    code === INVALID
      ? 'These have a ciphertext that the source finds invalid. Check that its key is mapped. If its encryption ' +
          'context is not in the file, give it with --context.'
      : `The source refused to decrypt a ciphertext in these (${code}). Check that its key is mapped and ` +
          `enabled, and that you have kms:Decrypt on it. ${AGAIN}`,
  );

export const refusedHere = (code: string): Outcome =>
  incomplete(
    `refused-here:${code}`,
    `Lockholm refused a call for a ciphertext in these (${code}). The mapped key must be enabled, and you need ` +
      `kms:Encrypt, kms:Decrypt and lockholm:AdoptCiphertext on it. ${AGAIN}`,
  );
