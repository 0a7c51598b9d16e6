/**
 * Reads an AWS account's CloudHSM backups, and its CloudTrail events about HSMs and key imports. The custody
 * report uses them to find shared backups, and keys that may have been exported from CloudHSM.
 *
 * A `Scope` makes the calls in one account and Region, and records those that fail.
 */
import { actionsOn } from './actions.ts';
import type { CallResult } from './calls.ts';
import { policyOpenings } from './external-principals.ts';
import type { Access } from './keys.ts';
import type { Scope } from './scope.ts';

export interface HsmBackup {
  readonly id: string;
  readonly arn: string;
  readonly account: string;
  readonly region: string;
  readonly cluster: string;
  readonly created: string | undefined;

  /** The state of the backup's cluster. An `emptied` cluster still exists, but has no HSMs. */
  readonly clusterIs: 'running' | 'emptied' | 'gone' | 'not known';
  /** The access that other accounts have to the backup. */
  readonly access: Access;
}

const eventNames = ['CreateHsm', 'ImportKeyMaterial', 'DeleteHsm'] as const;

/** A successful call from the last 90 days. */
export interface TrailEvent {
  readonly name: (typeof eventNames)[number];
  readonly time: string;
  readonly by: string;
  /** The key or cluster, as the caller named it. */
  readonly target: string;
}

type Backup = NonNullable<CallResult<'cloudhsm:DescribeBackups'>['Backups']>[number];

export async function examineBackups(scope: Scope): Promise<readonly HsmBackup[]> {
  const { Backups = [] } = (await scope.call('cloudhsm:DescribeBackups', {})) ?? {};
  return Promise.all(
    Backups.filter(({ BackupState }) => BackupState !== 'DELETED').map((backup) =>
      examineBackup(scope, backup),
    ),
  );
}

async function examineBackup(regional: Scope, backup: Backup): Promise<HsmBackup> {
  const id = backup.BackupId ?? '';
  const arn = backup.BackupArn ?? regional.arn('cloudhsm', `backup/${id}`);
  const scope = regional.about(arn);
  const shared =
    backup.BackupState === 'READY'
      ? await scope.call('cloudhsm:GetResourcePolicy', { ResourceArn: arn })
      : undefined;
  const openings = policyOpenings(scope, shared?.Policy, { arn, ...actionsOn.hsmBackup });
  // If the backup is a copy from another Region, its cluster is in the source Region.
  const cluster = backup.SourceCluster ?? backup.ClusterId ?? 'A cluster without a name';
  return {
    id,
    arn,
    account: scope.account.id,
    region: scope.region,
    cluster,
    created: backup.CreateTimestamp,
    clusterIs: await findState(scope.about(undefined, backup.SourceRegion), cluster),
    access: { openings, isComplete: scope.isComplete },
  };
}

async function findState(scope: Scope, id: string): Promise<HsmBackup['clusterIs']> {
  if (!scope.examines(scope.region)) {
    scope.addGap('hsms', 'An HSM backup was copied from a Region that was not examined');
    return 'not known';
  }
  const listed = await scope.call('cloudhsm:DescribeClusters', {});
  // The backup shows that the Region has CloudHSM, even if availability.ts lists it as lacking the service.
  if (listed === undefined && scope.isComplete)
    scope.addGap('hsms', 'CloudHSM does not answer in the Region from which an HSM backup was copied');
  const cluster = listed?.Clusters?.find(({ ClusterId, State }) => ClusterId === id && State !== 'DELETED');
  if (cluster) return cluster.Hsms?.length ? 'running' : 'emptied';
  return scope.isComplete ? 'gone' : 'not known';
}

export async function lookUpEvents(scope: Scope): Promise<readonly TrailEvent[]> {
  const found = eventNames.map(async (name) => {
    const LookupAttributes = [{ AttributeKey: 'EventName' as const, AttributeValue: name }];
    const { Events = [] } =
      (await scope.call('cloudtrail:LookupEvents', { LookupAttributes, MaxResults: 50 })) ?? {};
    return Events.flatMap(({ EventTime: time, CloudTrailEvent: event = {} }) => {
      const target = event.requestParameters?.keyId ?? event.requestParameters?.clusterId ?? '';
      return time && !event.errorCode
        ? { name, time, target, by: event.userIdentity?.arn ?? 'an unknown caller' }
        : [];
    });
  });
  return (await Promise.all(found)).flat();
}
