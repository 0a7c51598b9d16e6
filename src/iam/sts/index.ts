/**
 * Defines the AWS STS service, which issues temporary credentials, and adds each new session's ids to the
 * audit event.
 */

import type { AssumeRoleResponse } from '@lockholm/base/aws/shapes/sts';
import * as model from '@lockholm/base/aws/shapes/sts';
import { ServiceError } from '@lockholm/base/errors';
import { HOME_REGION } from '@lockholm/base/ids';
import type { JsonObject } from '@lockholm/base/text/json';
import { commonFaults } from '@lockholm/platform/api/errors';
import { Directory } from '@lockholm/platform/auth/directory/directory';
import { personTable } from '@lockholm/platform/auth/people';
import { defineService } from '@lockholm/platform/service/definition';
import type { Behaviour, OperationDeclaration } from '@lockholm/platform/service/operation';
import type { Platform } from '@lockholm/platform/service/platform';
import type { Sts } from './dependencies.ts';
import { effects } from './model/access-by-action.ts';
import * as operations from './operations/index.ts';
import { unsignedOperations } from './requests/unsigned-operations.ts';
import { WebIdentityVerifier } from './requests/web-identity.ts';

export const stsService = defineService({
  name: 'sts',
  actionPrefix: 'sts',
  model,
  start,
  protocols: [{ unsignedQuery: ({ unsigned }) => unsigned }],
  // Kubernetes and Vault use a presigned GetCallerIdentity as proof of identity.
  signatures: { path: 'normalised', presigned: true },
  errors: {
    ...commonFaults,
    unsupported: (what) => new ServiceError('UnsupportedOperation', `${what} is not supported yet.`),
  },
  tables: [personTable],
  resources: [],
  operations: Object.values(operations).map(recordingSessions),
  // The access to data that each action gives, for the custody report.
  effects,
  // The defaults decide what an account at its storage limit may still call.
  atLimit: {},
  // A console session must not obtain credentials that outlive it.
  inConsole: ['AssumeRoleWithWebIdentity', 'GetCallerIdentity'],
  // The service has no files outside the database.
  content: 'none',
  // The service has no section in init files (which declare resources to create), and no monitoring alerts.
  init: 'none',
  problems: 'none',
  jobs: () => ({}),
  operatorOperations: () => [],
});

function start({ rows, engine, clock, sessionKeys, audit: { refusals }, live, authorizer }: Platform) {
  const {
    dev,
    regions: [region = HOME_REGION],
  } = live.current;
  const directory = new Directory(rows);
  const verifier = new WebIdentityVerifier({ rows, directory, clock, region, settings: () => live.current });
  const unsigned = unsignedOperations(verifier);
  const sts = { rows, engine, sessionKeys, directory, live, refusals, rootMayAssumeRoles: dev };
  return { ...sts, authorizer, verifier, unsigned };
}

/** Wraps an operation's definition, so that its audit event identifies any session that it creates. */
function recordingSessions<Row extends OperationDeclaration<Sts>>(row: Row): Row {
  const record = ({ resolve, run }: Behaviour, sts: Sts): Behaviour => ({
    resolve,
    async run(input, call, resolved) {
      const answer = await run(input, call, resolved);
      call.record.responseElements = sessionElements(answer as Partial<AssumeRoleResponse>);
      // Record when the newest of the server's keys for signing sessions was created. Read them after the
      // session was signed, so that the key which signed it is no newer than the recorded time.
      if (call.record.responseElements !== null)
        call.record.additionalEventData = {
          ...call.record.additionalEventData,
          sessionKeyCreated: Math.max(0, ...sts.sessionKeys().map(({ created }) => created)),
        };
      return answer;
    },
  });
  return { ...row, bind: (sts, action) => record(row.bind(sts, action), sts) };
}

/**
 * Returns the ids that link this event to the new session's events. The secret and token are never logged.
 */
function sessionElements({
  Credentials: made,
  AssumedRoleUser: user,
}: Partial<AssumeRoleResponse>): JsonObject | null {
  if (made === undefined) return null;
  const credentials = { accessKeyId: made.AccessKeyId, expiration: new Date(made.Expiration).toISOString() };
  if (user === undefined) return { credentials };
  return { credentials, assumedRoleUser: { assumedRoleId: user.AssumedRoleId, arn: user.Arn } };
}

// Other folders may use these.

export type StartedSts = ReturnType<typeof start>;
export { findAssumableRoles } from './operations/assumable-roles.ts';
