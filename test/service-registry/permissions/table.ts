/**
 * The permission table: every operation that checks more than one action, resource or context, with the
 * permissions that it needs. table.system.test.ts withholds each permission in turn, and
 * coverage.system.test.ts fails if an operation is missing.
 */

import { cloudHsmRows } from './rows/cloudhsm.ts';
import { ebsRows } from './rows/ebs.ts';
import { ec2Rows } from './rows/ec2.ts';
import { iamRows } from './rows/iam.ts';
import { kmsRows } from './rows/kms.ts';
import { lockholmRows } from './rows/lockholm.ts';
import { s3Rows } from './rows/s3.ts';
import { s3KeyRows } from './rows/s3-keys.ts';
import { stsRows } from './rows/sts.ts';
import { taggingRows } from './rows/tagging.ts';
import { xksRows } from './rows/xks.ts';

export const table = [
  kmsRows,
  iamRows,
  stsRows,
  s3Rows,
  s3KeyRows,
  ec2Rows,
  ebsRows,
  cloudHsmRows,
  xksRows,
  taggingRows,
  lockholmRows,
].flat();
