/**
 * Lists all services that the server implements. The services' sections of init files (which declare
 * resources to create) are applied in this order, and a service may import only the services before it.
 */

import type { ServiceDefinition } from '../platform/service/definition.ts';
import { cloudHsmService } from './cloudhsm/index.ts';
import { cloudTrailService } from './cloudtrail/index.ts';
import { ebsService } from './ebs/index.ts';
import { ec2Service } from './ec2/index.ts';
import { iamService } from './iam/index.ts';
import { kmsService } from './kms/index.ts';
import { lockholmService } from './lockholm/index.ts';
import { s3Service } from './s3/index.ts';
import { stsService } from './sts/index.ts';
import { taggingService } from './tagging/index.ts';
import { xksService } from './xks/index.ts';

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
