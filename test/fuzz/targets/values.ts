/** Names, tokens and documents in the parameters of a tenant's calls. */

import { generateKeyPairSync } from 'node:crypto';
import { parsePageToken } from '../../../src/base/aws/paging.ts';
import { parseIsoDate } from '../../../src/base/clock.ts';
import { parseBer, parseDer } from '../../../src/base/crypto/ber.ts';
import { parsePublicKey, parseX509 } from '../../../src/base/crypto/untrusted.ts';
import {
  parseAccountId,
  parseAliasName,
  parseArn,
  parseIamArn,
  parseKeyId,
  parseKmsArn,
  parseMaterialId,
  parseRegion,
  parseServicePrincipal,
} from '../../../src/base/ids.ts';
import { parseJurisdiction } from '../../../src/custody-rules/jurisdictions.ts';
import { parseLevel } from '../../../src/custody-rules/levels.ts';
import { parsePerson } from '../../../src/custody-rules/person-name.ts';
import { requireIdentityPolicy } from '../../../src/iam/model/identity-policy.ts';
import { parseAwsClaims } from '../../../src/iam/sts/requests/aws-claims.ts';
import { parsePrivateKey } from '../../../src/keys/algorithms/pkcs8.ts';
import { NAME_SIZE, parseHeader } from '../../../src/keys/engine/protocol/ciphertext.ts';
import { parseDocument } from '../../../src/kms/attestation/document.ts';
import { parseCiphertext } from '../../../src/kms/key-stores/external/ciphertext.ts';
import { parseImportToken } from '../../../src/kms/material/import-token.ts';
import { parseKeyName } from '../../../src/kms/model/key-lookup.ts';
import { parseGrantToken } from '../../../src/kms/operations/shared/grant-validation.ts';
import { parseResourceArn } from '../../../src/platform/service/resource.ts';
import { parsePolicy } from '../../../src/policy/document.ts';
import { parsePosition } from '../../../src/tagging/tagged-resources.ts';
import { parseMetadata } from '../../../src/xks/ciphertext.ts';
import { certificateOf } from '../../support/hostile-keys.ts';
import { hex, readVectors } from '../../support/vectors.ts';
import { clientError, errorNamed, neverThrows, ofBytes, ofText, type Targets } from '../target.ts';

/** Returns the bytes of one field of each case in a list of vectors. */
const samples = (file: string, list: string, field: string): Buffer[] =>
  (readVectors<Record<string, Record<string, string>[]>>(file)[list] ?? []).map((each) =>
    hex(each[field] ?? ''),
  );

const KEY = '1234abcd-12ab-34cd-56ef-1234567890ab';
const KEY_ARN = `arn:aws:kms:us-east-1:111122223333:key/${KEY}`;
const USER_ARN = 'arn:aws:iam::111122223333:user/path/ana';
const call = {
  account: '111122223333',
  region: 'us-east-1',
  caller: { arn: USER_ARN },
  operation: 'Encrypt',
} as Parameters<typeof parseKeyName>[1];

const keyPairs = [
  generateKeyPairSync('rsa', { modulusLength: 512 }),
  generateKeyPairSync('ec', { namedCurve: 'P-256' }),
  generateKeyPairSync('ed25519'),
];
const privateKeys = keyPairs.map(({ privateKey }) => privateKey.export({ format: 'der', type: 'pkcs8' }));
const publicKeys = keyPairs.map(({ publicKey }) => publicKey.export({ format: 'der', type: 'spki' }));

const nameParsers = [
  parseAccountId,
  parseAliasName,
  parseArn,
  parseIamArn,
  parseKeyId,
  parseKmsArn,
  parseMaterialId,
  parseRegion,
  parseServicePrincipal,
  parseJurisdiction,
  parseLevel,
  parsePerson,
];

const policy = (more: object): string =>
  JSON.stringify({
    Version: '2012-10-17',
    Id: 'a',
    Statement: [
      {
        Sid: 'a',
        Effect: 'Allow',
        Action: ['kms:Get*'],
        Resource: [KEY_ARN, `arn:aws:s3:::a/\${aws:username, 'b'}`],
        Condition: {
          'ForAnyValue:StringLikeIfExists': { 'aws:TagKeys': ['a*'] },
          IpAddress: { 'aws:SourceIp': ['10.0.0.0/8', '::1/128'] },
          DateLessThan: { 'aws:CurrentTime': '2030-01-01T00:00:00Z' },
          NumericEquals: { 's3:max-keys': 1 },
          Bool: { 'aws:SecureTransport': true },
          ArnLike: { 'aws:PrincipalArn': USER_ARN },
        },
        ...more,
      },
    ],
  });
const Principal = { AWS: [USER_ARN], Service: 's3.amazonaws.com' };
const policyError = errorNamed('PolicyError');

export const valueTargets: Targets = {
  'AWS claims of a token': ofText(
    (text) => parseAwsClaims({ ...JSON.parse(text) }),
    (error) => error instanceof SyntaxError || clientError(error),
    JSON.stringify({
      'https://aws.amazon.com/tags': { principal_tags: { team: ['blue'] }, transitive_tag_keys: ['team'] },
      'https://aws.amazon.com/source_identity': 'ana',
      'https://aws.amazon.com/roles': ['arn:aws:iam::111122223333:role/ci'],
    }),
  ),
  name: ofText(
    (text) => nameParsers.map((parse) => parse(text)),
    neverThrows,
    KEY,
    KEY_ARN,
    USER_ARN,
    'alias/a',
    'us-east-1',
    's3.amazonaws.com',
    'US',
    '3',
  ),
  date: ofText(parseIsoDate, neverThrows, '2026-01-15T12:00:00Z'),
  'name of a key': ofText((text) => parseKeyName(text, call, 'any'), clientError, KEY, KEY_ARN, 'alias/a'),
  'ARN of a resource': ofText(
    (text) => parseResourceArn({ arn: () => 'arn:aws:kms:' }, text),
    neverThrows,
    KEY_ARN,
  ),
  'page token': ofBytes(
    (json) => parsePageToken('a', json.toString('base64url')),
    neverThrows,
    '["a","b",1]',
  ),
  'page token of tags': ofBytes(
    (json) => parsePosition(call, json.toString('base64url')),
    clientError,
    '["tagged resources of 111122223333 in us-east-1","kms:key","a"]',
  ),
  'grant token': ofBytes(
    (json) => parseGrantToken(json.toString('base64')),
    clientError,
    JSON.stringify([KEY_ARN, 'a'.repeat(64)]),
  ),
  'identity policy': ofText((text) => parsePolicy(text, 'identity'), policyError, policy({})),
  'managed policy': ofText((text) => [requireIdentityPolicy(text, 'managed', 6144)], clientError, policy({})),
  'key policy': ofText((text) => parsePolicy(text, 'key'), policyError, policy({ Principal })),
  'resource policy': ofText((text) => parsePolicy(text, 'resource'), policyError, policy({ Principal })),
  'trust policy': ofText(
    (text) => parsePolicy(text, 'trust'),
    policyError,
    policy({ Principal, Action: 'sts:AssumeRole', Resource: undefined }),
  ),
  ciphertext: ofBytes(
    parseHeader,
    neverThrows,
    ...samples('ciphertext', 'cases', 'ciphertext'),
    ...samples('ciphertext', 'hsmCases', 'ciphertext'),
  ),
  'ciphertext of an external key': ofBytes(
    (blob) => parseCiphertext(blob.subarray(0, NAME_SIZE), blob),
    neverThrows,
    ...samples('ciphertext-external', 'vectors', 'ciphertext'),
  ),
  'XKS metadata': ofBytes(
    parseMetadata,
    neverThrows,
    ...samples('xks-ciphertext', 'cases', 'ciphertextMetadata'),
  ),
  'import token': ofBytes(parseImportToken, neverThrows, ...samples('import-token', 'tokens', 'token')),
  'attestation document': ofBytes(
    parseDocument,
    errorNamed('InvalidDocument'),
    hex(readVectors<{ document: string }>('attestation-document').document),
  ),
  'ASN.1': ofBytes((input) => parseDer(input) ?? parseBer(input), neverThrows, ...privateKeys),
  'private key': ofBytes(parsePrivateKey, neverThrows, ...privateKeys),
  'public key': ofBytes(parsePublicKey, neverThrows, ...publicKeys),
  certificate: ofBytes(parseX509, neverThrows, ...publicKeys.map((key) => certificateOf(key))),
};
