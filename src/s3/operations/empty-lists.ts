/**
 * The S3 Control operations that list resources which Lockholm does not have. They respond as AWS does for an
 * account that has none. Source: S3 Control API reference.
 */
import { operation, type S3Operation } from '../operation.ts';
import { accountOperation } from './shared/account-operation.ts';

/** Each operation's name, path and result. The lists of Storage Lens have no enclosing element. */
const lists = [
  ['ListAccessGrantsInstances', 'accessgrantsinstances', { AccessGrantsInstancesList: {} }],
  ['ListAccessPoints', 'accesspoint', { AccessPointList: {} }],
  ['ListAccessPointsForObjectLambda', 'accesspointforobjectlambda', { ObjectLambdaAccessPointList: {} }],
  ['ListJobs', 'jobs', { Jobs: {} }],
  ['ListMultiRegionAccessPoints', 'mrap/instances', { AccessPoints: {} }],
  ['ListStorageLensConfigurations', 'storagelens', {}],
  ['ListStorageLensGroups', 'storagelensgroup', {}],
] as const;

export const emptyLists: readonly S3Operation[] = lists.map(([name, path, result]) =>
  operation(name, {
    method: 'GET',
    ...accountOperation(path),
    readOnly: true,
    decode: () => null,
    run: () => ({ xml: [`${name}Result`, result] }),
  }),
);
