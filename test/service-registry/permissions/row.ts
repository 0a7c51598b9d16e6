/** The types and helpers with which the rows of the permission table (table.ts) are written. */

import { FIRST_ACCOUNT } from '../../../src/base/ids.ts';
import type { S3Reply } from '../../s3/s3-raw.ts';
import type { Client, Site } from './site.ts';

/** Condition keys, each with the value that the request must have. */
export type Context = Readonly<Record<string, string>>;

/** One permission. It becomes an Allow statement in the caller's policy, unless `givenBy` is set. */
export interface Permission {
  readonly action: string;
  readonly resource: string;
  readonly context: Context;
  /**
   * Replaces `context` with values that the request must not have. They keep a wildcard from covering another
   * permission.
   */
  readonly unless?: Context;
  /** What else gives the permission. For a KMS grant, `context` is its required encryption context. */
  readonly givenBy?: 'grant' | 'bucket policy';
}

export interface Request {
  /** Everything that the request needs. No permission may cover another one. */
  readonly needs: readonly Permission[];
  send(client: Client): Promise<S3Reply>;
  /** Recognizes a denial, if the operation reports it in a successful response without an error code. */
  isDenied?(reply: S3Reply): boolean;
  /** The error code that the request gets with all permissions, if it is about a missing object. */
  readonly error?: string;
  /** Set if the caller is a user of the second account. */
  readonly isFromOtherAccount?: true;
}

export interface Row {
  /** The service and the operation, such as `kms:ReEncrypt`. */
  readonly operation: string;
  /** What distinguishes this request from the operation's other rows. */
  readonly when: string;
  /** Creates the resources, as the account's root user. */
  prepare(site: Site): Request | Promise<Request>;
}

export const row = (operation: string, when: string, prepare: Row['prepare']): Row => ({
  operation,
  when,
  prepare,
});

export const allow = (action: string, resource: string, context: Context = {}): Permission => ({
  action,
  resource,
  context,
});

/** Returns the ARN of a resource of the first account. */
export const arnOf = (
  service: string,
  resource: string,
  region = service === 'iam' ? '' : 'us-east-1',
): string => `arn:aws:${service}:${region}:${FIRST_ACCOUNT}:${resource}`;

export const OTHER_REGION = 'eu-west-1';
export const inRegion = (region: string): Context => ({ 'aws:RequestedRegion': region });

/** The tag that requests add, and the context that it gives them. */
export const TAG = { Key: 'team', Value: 'blue' };
export const withTag: Context = { 'aws:RequestTag/team': 'blue' };
/** The context of a resource that has the tag. */
export const ofTagged: Context = { 'aws:ResourceTag/team': 'blue' };
