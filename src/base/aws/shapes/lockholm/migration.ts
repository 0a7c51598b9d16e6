/** The operations with which `lockholm migrate` adopts ciphertexts and resumes a copy. */
import { declareOperations, doc, timestamp } from '../../declare-api.ts';
import { count, flag, listOf, structure, text, type ValueOf } from '../../operator-shapes.ts';
import { name } from './common.ts';

const ciphertext = { type: 'blob', min: 1, max: 6144 } as const;

const objectKey = { ...text, min: 1, max: 1024 };

const migrationSource = doc(
  { ...text, min: 1, max: 128, pattern: '^[a-z0-9.:_\\[\\]-]+$' },
  'The name of a source: aws, or the host and port of its endpoint.',
);

const copyMark = structure({
  Key: objectKey,
  Source: migrationSource,
  SourceBucket: text,
  SourceVersionId: text,
  SourceDate: timestamp,
  Copies: doc(count, 'The number of versions of the key that were ever copied.'),
  IsIntact: doc(flag, 'Whether that version is still the newest of its key.'),
});
export type CopyMark = ValueOf<typeof copyMark>;

export const migrationOperations = declareOperations({
  AdoptCiphertext: {
    documentation:
      'Makes a ciphertext of another KMS decrypt like a ciphertext of a customer managed key, and records ' +
      'that the source has seen the plaintext. It cannot be changed afterwards.',
    input: structure({
      Source: migrationSource,
      SourceCiphertextBlob: doc(ciphertext, 'The ciphertext that the source made.'),
      CiphertextBlob: doc(
        ciphertext,
        'The result of Encrypt here, for the same plaintext and encryption context.',
      ),
    }),
    output: structure({ KeyId: doc(text, 'The ARN of the key.') }),
  },

  ListCopyMarks: {
    documentation:
      'Returns, for each of the given object keys, the last version that a migration has copied.',
    input: structure({ Bucket: name, Keys: { ...listOf(objectKey), max: 100 } }),
    output: structure({ Marks: listOf(copyMark) }),
  },
});
