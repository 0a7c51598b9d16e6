/** The operator operation that lists who has, or could obtain, a permission on a resource. */

import { listAccessShapes } from '@lockholm/base/aws/shapes/lockholm';
import type { CustodyApi } from '@lockholm/lockholm-api';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { refuseObjectSubject } from './object-subjects.ts';

/**
 * Unlike a tenant, the operator sees the users and roles of all accounts, and the answer's length has no
 * limit.
 */
export const listAccess = (whoCan: CustodyApi['ListAccess'], rows: Rows) =>
  operatorOperation({
    name: 'ListAccess',
    ...listAccessShapes,
    readOnly: true,
    audit: ['Action', 'Subject'],
    async run({ Action, Subject }, call) {
      // With multi-party approval, the answer about an S3 object does not depend on whether it exists.
      if (!Action.startsWith('s3:')) await refuseObjectSubject(rows, Subject);
      const listed = await whoCan({ Action, Subject });
      call.record.resources.push(listed.Arn);
      return listed;
    },
  });
