import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { kmsService } from '../../src/kms/index.ts';
import { awsPolicies } from '../../src/platform/auth/directory/managed-policies.ts';
import { metadataActions } from '../../src/platform/auth/directory/metadata-actions.ts';
import { effectsByAction } from '../../src/platform/service/effects.ts';
import { services } from '../../src/service-registry/index.ts';

test('every action has a declared effect', () => {
  for (const service of services) {
    const actions = [...effectsByAction([service]).keys()];
    assert.deepEqual(
      actions.filter((action) => !Object.hasOwn(service.effects, action.split(':')[1] ?? '')),
      [],
    );
  }
});

test('an action without a declared effect counts as control of the account', () => {
  assert.equal(effectsByAction([{ ...kmsService, effects: {} }]).get('kms:Encrypt'), 'account');
});

const effects = effectsByAction(services);
const uses = services.flatMap(({ actionPrefix, operations }) =>
  operations.flatMap(({ name, readOnly, actions = [`${actionPrefix}:${name}`] }) =>
    actions.map((action) => ({ action, readOnly })),
  ),
);

/** The actions of read-only operations whose effect is `none`, by the reason why auditors do not get them. */
const NOT_FOR_AUDITORS = {
  'uses a key, or prepares an import': [
    ...['kms:Encapsulate', 'kms:Encrypt', 'kms:ReEncrypt', 'kms:Verify', 'kms:VerifyMac'],
    ...['kms:GenerateDataKey', 'kms:GenerateDataKeyWithoutPlaintext', 'kms:GenerateRandom'],
    ...['kms:GenerateDataKeyPair', 'kms:GenerateDataKeyPairWithoutPlaintext', 'kms:GetParametersForImport'],
  ],
  'is part of reading content': [
    ...['s3:GetObjectAttributes', 's3:GetObjectVersionAttributes'],
    ...['s3:GetObjectAnnotation', 's3:GetObjectVersionAnnotation'],
    ...['ebs:ListSnapshotBlocks', 'ebs:ListChangedBlocks', 'lockholm:GetHsmImage'],
  ],
  'describes other accounts': ['kms:ListRetirableGrants', 'sts:GetAccessKeyInfo'],
  'needs no permission of this name': [
    ...['sts:GetCallerIdentity', 'sts:GetSessionToken'],
    ...[
      'lockholm:EndConsoleSession',
      'lockholm:ExplainDenial',
      'lockholm:ListKeyInventory',
      'lockholm:DescribeKeyUsability',
    ],
  ],
};

test('every read-only action is metadata, gives access, or has a reason why auditors do not get it', () => {
  const withheld = uses.filter(({ action, readOnly }) => readOnly && effects.get(action) === 'none');
  assert.deepEqual(
    new Set(withheld.map(({ action }) => action)),
    new Set(Object.values(NOT_FOR_AUDITORS).flat()),
  );
});

test('no metadata action authorizes an operation that writes', () => {
  assert.deepEqual(
    uses.filter(({ action, readOnly }) => !readOnly && effects.get(action) === 'metadata'),
    [],
  );
});

/** The hash of the actions in version 1 of LockholmAuditAccess. */
const FIRST_ACTIONS = 'aa9ea7b4ffb25dc1';

test('the release notes list each addition to LockholmAuditAccess, with its version', () => {
  const notes = readFileSync(new URL('../../CHANGELOG.md', import.meta.url), 'utf8');
  const additions = [...notes.matchAll(/`LockholmAuditAccess` (v\d+) adds (.*)/g)];
  const first = metadataActions.filter(
    (action) => !additions.some(([line]) => line.includes(`\`${action}\``)),
  );
  assert.equal(
    hash('sha256', first.join()).slice(0, 16),
    FIRST_ACTIONS,
    'Write in CHANGELOG.md: `LockholmAuditAccess` vN adds `service:Action`.',
  );
  const { version } = awsPolicies.get('arn:aws:iam::aws:policy/LockholmAuditAccess') ?? {};
  assert.equal(version, additions[0]?.[1] ?? 'v1');
});
