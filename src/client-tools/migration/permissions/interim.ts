/**
 * Interim policies, which close a resource during a migration. Until its real policy is set, a key or bucket
 * is accessible only to the migrating user. Without an interim policy, a bucket would be accessible through
 * identity policies, and a key through its grants.
 */

import type { Identity } from '../../sdk/identity.ts';
import { lastPartOf, type PolicyJson } from '../items.ts';
import { statementsOf } from './translate.ts';

const Version = '2012-10-17';
const Sid = 'LockholmMigrationInProgress';

/** A user or role has this permissions boundary while its policies change. */
export const INTERIM_BOUNDARY = 'arn:aws:iam::aws:policy/AWSDenyAll';

/** Whether a policy is one of the interim policies in this file. */
export const isInterim = (policy: PolicyJson | undefined): boolean =>
  statementsOf(policy).some((statement) => statement.Sid === Sid);

/**
 * Returns the `aws:userid` pattern of the migrating user. For a role, the pattern matches every session,
 * because the next run uses a new session.
 */
export const migratorIdOf = ({ arn, userId }: Identity): string =>
  arn.includes(':assumed-role/') ? `${userId.split(':')[0]}:*` : userId;

/** Returns whether an ARN is that of the migrating user, or of the role whose session migrates. */
export const isMigrator = (arn: string, identity: Identity): boolean =>
  identity.arn === arn ||
  (arn.includes(`:${identity.account}:role/`) && identity.arn.includes(`:assumed-role/${lastPartOf(arn)}/`));

const denyOthers = (identity: Identity, Action: string, Resource: string | readonly string[]) => ({
  Sid,
  Effect: 'Deny',
  Principal: '*',
  Action,
  Resource,
  Condition: { StringNotLike: { 'aws:userid': migratorIdOf(identity) } },
});

const root = ({ account }: Identity) => ({ AWS: `arn:aws:iam::${account}:root` });

export const interimKeyPolicy = (identity: Identity): PolicyJson => ({
  Version,
  Statement: [
    { Effect: 'Allow', Principal: root(identity), Action: 'kms:*', Resource: '*' },
    denyOthers(identity, 'kms:*', '*'),
  ],
});

export const interimBucketPolicy = (identity: Identity, arn: string): PolicyJson => ({
  Version,
  Statement: [denyOthers(identity, 's3:*', [arn, `${arn}/*`])],
});

export const interimTrust = (): PolicyJson => ({
  Version,
  Statement: [{ Sid, Effect: 'Deny', Principal: { AWS: '*' }, Action: 'sts:AssumeRole' }],
});

/**
 * Replaces an identity policy or a boundary that cannot be translated. Its explicit Deny also overrides the
 * identity's other policies, and resource policies that name the identity.
 */
export const interimIdentityPolicy: PolicyJson = {
  Version,
  Statement: [{ Sid, Effect: 'Deny', Action: '*', Resource: '*' }],
};

/**
 * Placeholders for a policy that loses all its statements in translation, since a policy must have a
 * statement. They allow nothing.
 */
export const emptyIdentityPolicy: PolicyJson = {
  Version,
  Statement: [{ Sid: 'NothingCameOver', Effect: 'Deny', NotAction: '*', Resource: '*' }],
};
export const emptyTrust: PolicyJson = {
  Version,
  Statement: [{ Sid: 'NothingCameOver', Effect: 'Deny', Principal: { AWS: '*' }, Action: 'sts:AssumeRole' }],
};
