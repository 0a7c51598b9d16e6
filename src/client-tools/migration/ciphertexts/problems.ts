/**
 * The problems that are reported when a KMS ciphertext from the source cannot be adopted, that is, made
 * decryptable at the destination. An `incomplete` problem prevents the cutover, the final switch to the
 * destination. A `listed` problem is only a note.
 */
import type { Problem } from '../../copier/contract.ts';

export type Outcome = Omit<Problem, 'subject'>;

const AGAIN = 'Then run the command again.';
const listed = (cause: string, advice: string): Outcome => ({ cause, advice, isIncomplete: false });
const incomplete = (cause: string, advice: string): Outcome => ({ cause, advice, isIncomplete: true });

export const otherKey = listed(
  'blob-of-other-key',
  'These have a ciphertext under a key that was not migrated. It still needs that key.',
);
export const serviceContext = listed(
  'blob-of-service',
  'These have a ciphertext whose encryption context belongs to an AWS service. It is not adopted.',
);
export const sopsWithoutKeys = listed(
  'sops-unread',
  'These have values of SOPS, but are over 8 MiB or lack its metadata. Pass their ciphertexts with --stdin.',
);
export const noBlob = listed(
  'no-blob-found',
  'No KMS ciphertext of a known format was found in these files. If one has a ciphertext, such as the output of aws kms encrypt, pass that with --stdin.',
);
export const link = listed(
  'symbolic-link',
  'These symbolic links were not followed. Name their targets with --scan.',
);
export const unreadable = incomplete(
  'unreadable',
  `These files or folders could not be read. Check them. ${AGAIN}`,
);
export const badLine = incomplete(
  'bad-line',
  'Each line must be JSON with a CiphertextBlob in base64, and may have an EncryptionContext and a KeyId.',
);
export const tooMany = incomplete(
  'too-many-blobs',
  'These have more than 100 ciphertexts, and none was adopted. If they are genuine, pass them with --stdin.',
);
export const otherMeaning = incomplete(
  'blob-differs',
  'These have a ciphertext that was adopted under another key, or with another plaintext. Look for AdoptCiphertext in the audit log.',
);

export const notDecrypted = (code: string): Outcome =>
  incomplete(
    `blob-not-decrypted:${code}`,
    code === 'InvalidCiphertextException'
      ? 'These have a ciphertext that the source finds invalid. If its encryption context is not in the file, name it ' +
          'with --context. If the file is damaged, delete it here.'
      : `The source refused to decrypt a ciphertext in these (${code}). Check the key's state and your permissions there. ${AGAIN}`,
  );

export const notAdopted = (code: string): Outcome =>
  incomplete(
    `blob-not-adopted:${code}`,
    `Lockholm refused to adopt a ciphertext in these (${code}). Its key must be enabled, and you need kms:Encrypt ` +
      `and lockholm:AdoptCiphertext on it. ${AGAIN}`,
  );
