/**
 * Defines the CloudTrail service, which serves event history from the audit log. There are no trails to
 * configure, because every call is always logged.
 */

import * as model from '@lockholm/base/aws/shapes/cloudtrail';
import { ServiceError } from '@lockholm/base/errors';
import { commonFaults } from '@lockholm/platform/api/errors';
import { defineService } from '@lockholm/platform/service/definition';
import { operationsOf } from '@lockholm/platform/service/operation';
import type { Platform } from '@lockholm/platform/service/platform';
import { noResource } from '@lockholm/platform/service/resolvers';
import { lookupEvents } from './lookup-events.ts';
import { LogSearch } from './search.ts';

export type { LogSearch } from './search.ts';

const operation = operationsOf<typeof model, LogSearch>();
const listing = { on: noResource, accepts: 'all', readOnly: true, audit: [] } as const;

const NO_TRAILS = 'There are no trails. Use LookupEvents to read the audit log.';

function throwNoTrail(): never {
  throw new ServiceError('TrailNotFoundException', NO_TRAILS);
}

function throwNoResource(): never {
  throw new ServiceError('ResourceNotFoundException', NO_TRAILS);
}

export const cloudTrailService = defineService({
  name: 'cloudtrail',
  actionPrefix: 'cloudtrail',
  model,
  start: ({ audit }: Platform) => new LogSearch(audit.journal),
  protocols: ['json'],
  signatures: 'standard',
  errors: {
    ...commonFaults,
    unsupported: (what) => new ServiceError('UnsupportedOperationException', `${what} is not supported.`),
  },
  tables: [],
  resources: [],
  operations: [
    lookupEvents,
    operation('DescribeTrails', { ...listing, run: () => ({ trailList: [] }) }),
    operation('ListPublicKeys', { ...listing, run: () => ({ PublicKeyList: [] }) }),
    operation('ListTags', { ...listing, run: throwNoResource }),
    operation('ListTrails', { ...listing, run: () => ({ Trails: [] }) }),
    operation('GetEventSelectors', { ...listing, run: throwNoTrail }),
    operation('GetInsightSelectors', { ...listing, run: throwNoTrail }),
    operation('GetTrail', { ...listing, run: throwNoTrail }),
    operation('GetTrailStatus', { ...listing, run: throwNoTrail }),
  ],
  // Events have names and encryption contexts, but no content, keys or secrets.
  effects: {
    LookupEvents: 'metadata',
    DescribeTrails: 'metadata',
    ListPublicKeys: 'metadata',
    ListTags: 'metadata',
    ListTrails: 'metadata',
    GetEventSelectors: 'metadata',
    GetInsightSelectors: 'metadata',
    GetTrail: 'metadata',
    GetTrailStatus: 'metadata',
  },
  // The defaults decide what an account at its storage limit may still call.
  atLimit: {},
  inConsole: 'all',
  // The service has no files outside the database.
  content: 'none',
  // The service has no section in init files (which declare resources to create), and no monitoring alerts.
  init: 'none',
  problems: 'none',
  jobs: () => ({}),
  operatorOperations: () => [],
});
