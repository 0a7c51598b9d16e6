/**
 * An attachment stores only the ARN of an AWS managed policy, so a changed document changes the permissions
 * of existing users and roles at the upgrade. These tests require the release notes to announce every change.
 * test/service-registry/effects.test.ts does the same for LockholmAuditAccess.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { awsPolicies } from '../../../src/platform/auth/directory/managed-policies.ts';
import { AUDIT_POLICY_NAME } from '../../../src/policy/own-actions.ts';

// Subjects: CHANGELOG.md

/** The fingerprints of the policies in version 0.7.0. Never change them: write a release note instead. */
const FIRST_RELEASE: Readonly<Record<string, string>> = {
  AWSCloudHSMFullAccess: '3337a68d2f5ab5ee',
  AWSCloudHSMReadOnlyAccess: 'f55b64200559f545',
  AWSCloudTrail_ReadOnlyAccess: 'd0b10ad5e4ac3737',
  AWSDenyAll: '92f76dd5716ed1e1',
  AWSKeyManagementServicePowerUser: 'd0854f414bd2e6f1',
  AWSLambdaBasicExecutionRole: 'f4cc3816cc36b626',
  AdministratorAccess: 'f88c4f1845b0b35e',
  AmazonEC2FullAccess: '48609ab3f8c8036f',
  AmazonS3FullAccess: 'dacf88a1c7d6338d',
  AmazonS3ReadOnlyAccess: '79c75bedef9f5cd6',
  AmazonSSMManagedInstanceCore: '9b1052cd6f40bb5f',
  CloudWatchLogsFullAccess: 'bb3945e9609ed8ec',
  IAMFullAccess: '82e16363e58b152c',
  IAMReadOnlyAccess: '303cb6d06fb1896d',
  IAMUserChangePassword: 'd0e68c9a3e149844',
  PowerUserAccess: 'e6aae91e514cdedc',
  ReadOnlyAccess: 'c2d7fe7e50d0c3c5',
  ResourceGroupsandTagEditorFullAccess: 'f4557b7b2c06388b',
  ResourceGroupsandTagEditorReadOnlyAccess: '444a4d4501ff75c8',
  SecretsManagerReadWrite: '9fd1256d95f02330',
  SecurityAudit: '471b3cc8075e7485',
  ViewOnlyAccess: '768e26d40e3f4342',
};

const policies = [...awsPolicies.values()].filter(({ name }) => name !== AUDIT_POLICY_NAME);
const notes = readFileSync(new URL('../../../CHANGELOG.md', import.meta.url), 'utf8').split('\n');

test('each AWS managed policy is that of 0.7.0, or the one that the newest release note about it names', () => {
  const missingNotes = policies.flatMap(({ name, arn, version, document }) => {
    const fingerprint = hash('sha256', `${arn} ${document}`).slice(0, 16);
    const subject = `- The AWS managed policy \`${name}\` is now `;
    const note = `${subject}${version} (\`${fingerprint}\`).`;
    const newest = notes.find((line) => line.startsWith(subject));
    const isKnown =
      newest === undefined ? fingerprint === FIRST_RELEASE[name] : newest.startsWith(`${note} `);
    return isKnown ? [] : [note];
  });
  assert.ok(
    missingNotes.length === 0,
    `Add these lines to CHANGELOG.md, each followed by the permissions that change:\n${missingNotes.join('\n')}`,
  );
});

test('no AWS managed policy is removed, because its Deny statements would stop applying', () => {
  const announced = notes.flatMap(
    (line) => /^- The AWS managed policy `(.+?)` is now /.exec(line)?.[1] ?? [],
  );
  assert.deepEqual(
    [...Object.keys(FIRST_RELEASE), ...announced].filter(
      (name) => !policies.some((policy) => policy.name === name),
    ),
    [],
  );
});
