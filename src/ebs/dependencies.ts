/** Defines the dependencies that every EC2 operation receives, and the helper that declares an operation. */

import type * as model from '@lockholm/base/aws/shapes/ec2';
import { ServiceError } from '@lockholm/base/errors';
import type { CallerPermissions } from '@lockholm/platform/auth/permissions';
import { operationsOf } from '@lockholm/platform/service/operation';
import type { Platform } from '@lockholm/platform/service/platform';
import { rethrowForClient } from './errors.ts';
import type { Attachments } from './lifecycle/attachments.ts';

export interface Ec2 extends Platform {
  readonly attachments: Attachments;
  /** The policies of users and roles, for checks that have no request to authorize. */
  readonly permissions: CallerPermissions;
}

const define = operationsOf<typeof model, Ec2>();

/**
 * Defines an operation. A call with DryRun fails with DryRunOperation after authorization, and changes
 * nothing.
 */
export const operation: typeof define = (name, declaration) => {
  const defined = define(name, {
    ...declaration,
    run(input, ...rest) {
      if ((input as { readonly DryRun?: boolean }).DryRun)
        throw new ServiceError('DryRunOperation', 'Request would have succeeded, but DryRun flag is set.');
      return Promise.try(() => declaration.run(input, ...rest)).catch(rethrowForClient);
    },
  });
  const accepts = defined.accepts === 'all' ? 'all' : [...defined.accepts, 'DryRun'];
  return { ...defined, accepts, audit: [...defined.audit, 'DryRun'] };
};
