/**
 * The value of every condition key that the server supplies, in a real request. The expected values follow
 * from the request and AWS's documentation, and none is computed by code in src/. Where it can be, a near
 * miss is the value that a plausible mistake would supply.
 */

import { ec2Entries } from './ec2.ts';
import { globalEntries } from './global.ts';
import { iamEntries } from './iam.ts';
import { kmsEntries } from './kms.ts';
import { s3Entries } from './s3.ts';

export const table = [...globalEntries, ...iamEntries, ...kmsEntries, ...s3Entries, ...ec2Entries];
