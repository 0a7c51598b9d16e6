/** The operations with which `lockholm migrate` adopts ciphertexts and records its progress. */
import { declareOperations, doc, timestamp } from '../../declare-api.ts';
import { count, flag, listOf, structure, text, type ValueOf } from '../../operator-shapes.ts';
import { name } from './common.ts';

const ciphertext = { type: 'blob', min: 1, max: 6144 } as const;

const ciphertextHash = doc(
  { ...text, min: 64, max: 64, pattern: '^[0-9a-f]+$' },
  'The SHA-256 of a ciphertext of the source.',
);

const adoptedCiphertext = structure({ Hash: ciphertextHash, KeyId: doc(text, 'The id of the key.') });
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

const migrationRecordName = { ...text, min: 1, max: 1024 };
const migrationRecordValue = { ...text, max: 2048 };
const migrationRecord = structure({ Name: migrationRecordName, Value: migrationRecordValue });

export const migrationOperations = declareOperations({
  AdoptCiphertext: {
    documentation:
      'Makes a ciphertext of the source of a migration decrypt like a ciphertext of a migrated key. ' +
      'It cannot be changed afterwards.',
    input: structure({
      SourceCiphertextBlob: doc(ciphertext, 'The ciphertext that the source made.'),
      CiphertextBlob: doc(
        ciphertext,
        'The result of Encrypt here, for the same plaintext and encryption context.',
      ),
    }),
    output: structure({ KeyId: doc(text, 'The ARN of the key.') }),
  },

  ListAdoptedCiphertexts: {
    documentation: 'Returns those of the given ciphertexts that your account has adopted.',
    input: structure({ Hashes: { ...listOf(ciphertextHash), max: 1000 } }),
    output: structure({ Adopted: listOf(adoptedCiphertext) }),
  },

  ListCopyMarks: {
    documentation:
      'Returns, for each of the given object keys, the last version that a migration has copied.',
    input: structure({ Bucket: name, Keys: { ...listOf(objectKey), max: 100 } }),
    output: structure({ Marks: listOf(copyMark) }),
  },

  PutMigrationRecord: {
    documentation:
      'Stores what a migration has done with one resource, if the record still has the expected value.',
    input: structure(
      {
        Source: migrationSource,
        Name: migrationRecordName,
        Value: migrationRecordValue,
        Expected: doc(migrationRecordValue, 'The present value. Without it, the record must not exist.'),
      },
      ['Expected'],
    ),
    output: null,
  },

  ListMigrationRecords: {
    documentation: 'Returns one page of the records of the migration from a source.',
    input: structure({ Source: migrationSource, After: doc(name, 'The Next of the previous page.') }, [
      'After',
    ]),
    output: structure({ Records: listOf(migrationRecord), Next: name }, ['Next']),
  },
});
