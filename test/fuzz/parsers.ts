/**
 * Every parser that a stranger, a tenant or a peer can reach. test/architecture/parsers.test.ts keeps the
 * list complete.
 */
import type { Targets } from './target.ts';
import { migrationTargets } from './targets/migration.ts';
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
  ...migrationTargets,
};

/** The parsers without a target of their own, by reason. Each is a folder of src/, a file, or `file#name`. */
export const withoutTarget: Readonly<Record<string, readonly string[]>> = {
  'The input is an argument, a setting or a file of the person who runs the program.': [
    'cli/client/access-key-options.ts',
    'cli/commands/audit/period.ts',
    'cli/commands/audit/trust.ts',
    'cli/commands/backup/restore.ts#parseInstant',
    'cli/commands/hsm/',
    'cli/commands/migrate/objects/selection.ts',
    'cli/client/id-arguments.ts',
    'cli/client/key-alias.ts',
    'cli/client/key-material.ts',
    'cli/client/private-key-file.ts',
    'cli/hsm-client/',
    'cli/setup/administrators.ts',
    'cli/terminal/secrets-file.ts',
    'cli/enrollment/redeem-code.ts',
    'cli/terminal/path-argument.ts',
    'cli/commands/xks/',
    'base/crypto/pkcs11-uri.ts',
    'base/files/text-file.ts',
    'base/net/proxy.ts',
    'base/text/yaml.ts',
    'custody-aws/evaluate/report.ts',
    'custody-aws/selectors.ts',
    'custody-report/evaluate/rate/fail-if.ts',
    'keys/seal/file/',
    'audit-verifier/approvals/rules-file.ts',
    'operator/orders/checks.ts',
    'platform/bucket/aws-files.ts',
    'platform/bucket/settings.ts',
    'platform/database/postgres/address.ts',
  ],
  'It splits a text for display, and accepts every text.': ['base/text/next-step.ts'],
  'The input is what the server itself has stored. The tests of each format damage it.': [
    'backup/repository/log-files.ts#decodeLogChunk',
    'keys/engine/algorithms/key-pair.ts#parseTokenKeyPair',
    'keys/hsm/files/',
    'platform/audit/',
    'audit-verifier/log/account-digest.ts',
    'audit-verifier/log/entry.ts',
    'platform/database/row-content.ts',
    'seal-rotation/domain-keys/state-row.ts',
    's3/envelope/',
    's3/model/multipart/uploads.ts#parseUploadName',
    's3/model/versions/version-reader.ts',
  ],
  'A target reaches it through its caller.': [
    'base/text/schema.ts',
    'keys/hsm/protocol/attributes.ts#decodeNumber',
    'keys/hsm/protocol/chain.ts#parseCertificate',
    'audit-verifier/approvals/signed-file.ts#parseDocument',
    'platform/api/json/base64.ts',
    'platform/api/json/decode.ts#decodeTimestamp',
    'kms/operations/shared/grant-validation.ts#parseGrantName',
    's3/model/lock.ts#parseMode',
    's3/model/multipart/uploads.ts#parsePartNumber',
    's3/model/names.ts#decodePath',
    's3/model/tags.ts#parseTagList',
    's3/operations/shared/object-read.ts#parseVersionId',
  ],
  'It only calls OpenSSL.': ['keys/engine/algorithms/key-pair.ts#parseKeyPair'],
  'It is an operation of an API, and not a parser.': ['iam/sts/operations/decode-authorization-message.ts'],
};
