/**
 * Lists all services that the server implements. The services' sections of init files (which declare
 * resources to create) are applied in this order, so each service comes after those that it uses.
 */

import { cloudHsmService } from '@lockholm/cloudhsm';
import { cloudTrailService } from '@lockholm/cloudtrail';
import { ec2Service } from '@lockholm/ebs';
import { ebsService } from '@lockholm/ebs/direct';
import { iamService } from '@lockholm/iam';
import { stsService } from '@lockholm/iam/sts';
import { kmsService } from '@lockholm/kms';
import { lockholmService } from '@lockholm/lockholm-api';
import type { ServiceDefinition } from '@lockholm/platform/service/definition';
import { s3Service } from '@lockholm/s3';
import { taggingService } from '@lockholm/tagging';
import { xksService } from '@lockholm/xks';

export const services: readonly ServiceDefinition[] = [
  iamService,
  stsService,
  kmsService,
  cloudHsmService,
  s3Service,
  ec2Service,
  ebsService,
  xksService,
  taggingService,
  cloudTrailService,
  lockholmService,
];
