/** Every parser that a stranger, a tenant or a peer can reach. test/house/parsers.test.ts keeps the list complete. */
import type { Targets } from './target.ts';
import { outsideTargets } from './targets/outside.ts';
import { peerTargets } from './targets/peers.ts';
import { requestTargets } from './targets/requests.ts';
import { s3Targets } from './targets/s3.ts';
import { valueTargets } from './targets/values.ts';

export const parsers: Targets = {
  ...requestTargets,
  ...valueTargets,
  ...s3Targets,
  ...peerTargets,
  ...outsideTargets,
};

/** The parsers without a target of their own, by reason. Each is a folder of src/, a file, or `file#name`. */
export const withoutTarget: Readonly<Record<string, readonly string[]>> = {
  'The input is an argument, a setting or a file of the person who runs the program.': [
    'cli/account/key-options.ts',
    'cli/audit/trust.ts',
    'cli/backup/restore.ts#parseInstant',
    'cli/hsm/',
    'cli/id-arguments.ts',
    'cli/key/',
    'cli/path-argument.ts',
    'cli/xks/',
    'core/pkcs11-uri.ts',
    'custody/aws/judge/report.ts',
    'custody/facts-file.ts',
    'custody/fail-if.ts',
    'engine/seal/',
    'operator/custodians/rules-file.ts',
    'orders/checks.ts',
    'platform/bucket/aws-files.ts',
    'platform/bucket/settings.ts',
    'platform/database/postgres/address.ts',
  ],
  'The input is what the server itself has stored. The tests of each format damage it.': [
    'convert/',
    'engine/algorithms/key-pair.ts#parseTokenKeyPair',
    'hsm/files/',
    'platform/audit/',
    'platform/database/row-content.ts',
    'seal/domain-keys/state-row.ts',
    'services/s3/envelope/',
    'services/s3/model/multipart/uploads.ts#parseUploadName',
    'services/s3/model/versions/version-reader.ts',
  ],
  'A target reaches it through its caller.': [
    'core/schema.ts',
    'hsm/protocol/attributes.ts#decodeNumber',
    'hsm/protocol/chain.ts#parseCertificate',
    'operator/custodians/documents.ts#parseDocument',
    'platform/api/json/base64.ts',
    'platform/api/json/decode.ts#decodeTimestamp',
    'services/kms/rules/grants.ts#parseGrantName',
    'services/s3/model/lock.ts#parseMode',
    'services/s3/model/multipart/uploads.ts#parsePartNumber',
    'services/s3/model/names.ts#decodePath',
    'services/s3/model/tags.ts#parseTagList',
    'services/s3/operations/shared/object-read.ts#parseVersionId',
  ],
  'It only calls OpenSSL.': ['engine/algorithms/key-pair.ts#parseKeyPair'],
  'It is an operation of an API, and not a parser.': [
    'services/sts/operations/decode-authorization-message.ts',
  ],
};
