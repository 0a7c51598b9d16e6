/** What a migration reads: the listings of another store, and files that may hold KMS ciphertexts. */

import type { Findings } from '../../../src/migration/ciphertexts/blob.ts';
import { parseSdkMessage } from '../../../src/migration/ciphertexts/encryption-sdk.ts';
import { parseExampleFile } from '../../../src/migration/ciphertexts/example-files.ts';
import { parseInstructionFile } from '../../../src/migration/ciphertexts/s3-client.ts';
import { parseSopsFile } from '../../../src/migration/ciphertexts/sops.ts';
import { parseVersionPage } from '../../../src/migration/copier/objects/page.ts';
import { errorNamed, neverThrows, ofBytes, type Targets } from '../target.ts';

const finder = (find: (input: Buffer) => Findings, ...seeds: readonly (string | Buffer)[]) =>
  ofBytes((input) => find(input).blobs[0], neverThrows, ...seeds);

const field = (text: string) => `\0${String.fromCharCode(text.length)}${text}`;
const sdkFields = `${field(`\0\x01${field('a')}${field('b')}`)}\0\x01${['aws-kms', 'arn', 'blob'].map(field).join('')}`;
const sdkMessage = (start: string) => Buffer.from(start + sdkFields, 'latin1');
const secondVersion = sdkMessage(`\x02\x05\x78${'i'.repeat(32)}`);

export const migrationTargets: Targets = {
  'page of versions of another store': ofBytes(
    (input) => parseVersionPage(input, 'ListVersionsResult'),
    errorNamed('Obstacle'),
    '<ListVersionsResult><EncodingType>url</EncodingType><IsTruncated>true</IsTruncated>' +
      '<NextKeyMarker>a%2Fb</NextKeyMarker><NextVersionIdMarker>1</NextVersionIdMarker>' +
      '<DeleteMarker><Key>a+b</Key><VersionId>2</VersionId><LastModified>2025-01-02T00:00:00Z</LastModified></DeleteMarker>' +
      '<Version><Key>a+b</Key><VersionId>null</VersionId><LastModified>2025-01-01T00:00:00Z</LastModified>' +
      '<ETag>"ab"</ETag><Size>1</Size><Exposure>aws=1</Exposure></Version></ListVersionsResult>',
  ),
  'message of the Encryption SDK': finder(
    parseSdkMessage,
    sdkMessage(`\x01\x80\x03\x78${'i'.repeat(16)}`),
    secondVersion,
    secondVersion.toString('base64'),
  ),
  'file of the examples': finder(
    parseExampleFile,
    `LKFILE1\n${field('blob')}data`,
    'LKSHELL1\nYmxvYg==\nSalted__',
  ),
  'instruction file of the S3 Encryption Client': finder(
    parseInstructionFile,
    JSON.stringify({
      'x-amz-wrap-alg': 'kms+context',
      'x-amz-key-v2': 'YmxvYg==',
      'x-amz-matdesc': '{"a":"b"}',
    }),
  ),
  'SOPS file': finder(
    parseSopsFile,
    'a: ENC[AES256_GCM,data:]\nsops:\n    key_groups:\n        - kms:\n            - arn: arn\n              context: &c {a: b}\n              enc: YmxvYg==\n',
    JSON.stringify({
      a: 'ENC[AES256_GCM,data:]',
      sops: { kms: [{ arn: 'arn', context: { a: 'b' }, enc: 'YmxvYg==' }] },
    }),
    'sops_kms__list_0__map_context__map_a=b\nsops_kms__list_0__map_enc=YmxvYg==\nsops_mac=ENC[AES256_GCM,data:]\n',
    '[sops]\nmac = ENC[AES256_GCM,data:]\nkey_groups__list_0__map_kms__list_0__map_enc = YmxvYg==\n',
  ),
};
