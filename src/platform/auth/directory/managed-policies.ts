/**
 * The managed policies that every account has: copies of the most common AWS managed policies, as AWS
 * publishes them, and Lockholm's own policy for auditors. They are read-only and are not stored, and their
 * ARNs are accepted wherever a policy ARN is. tools/release/managed-policies.ts generates the copies from
 * moto's.
 */
import { AUDIT_POLICY_NAME } from '@lockholm/policy/own-actions';
import data from './aws-managed-policies.json' with { type: 'json' };
import { metadataActions } from './metadata-actions.ts';

export interface AwsPolicy {
  readonly arn: string;
  readonly name: string;
  readonly path: string;
  readonly version: string;
  /** Milliseconds since the epoch. */
  readonly created: number;
  readonly updated: number;
  readonly document: string;
}

type PolicyEntry = readonly [
  name: string,
  path: string,
  version: string,
  created: string,
  updated: string,
  document: object,
];

const auditDocument = {
  Version: '2012-10-17',
  Statement: [
    {
      Sid: 'ReadMetadata',
      Effect: 'Allow',
      Action: metadataActions,
      Resource: '*',
      // Without this condition, an auditor could inspect the keys and buckets of every account that trusts
      // the auditor's account.
      Condition: { StringEquals: { 'aws:ResourceAccount': `\${aws:PrincipalAccount}` } },
    },
  ],
};

const rows: readonly PolicyEntry[] = [
  ...(data as unknown as readonly PolicyEntry[]),
  // A release that adds actions raises the version, and sets the second date.
  [AUDIT_POLICY_NAME, '/', 'v3', '2027-01-03T00:00:00Z', '2027-01-09T00:00:00Z', auditDocument],
];

/** Keyed by ARN. */
export const awsPolicies: ReadonlyMap<string, AwsPolicy> = new Map(
  rows.map(([name, path, version, created, updated, document]) => {
    const arn = `arn:aws:iam::aws:policy${path}${name}`;
    const dates = { created: Date.parse(created), updated: Date.parse(updated) };
    return [arn, { arn, name, path, version, ...dates, document: JSON.stringify(document) }];
  }),
);
