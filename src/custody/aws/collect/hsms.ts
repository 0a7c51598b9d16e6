/** Examines CloudHSM, and CloudTrail's events about HSMs and imports. */
import type { Access } from './keys.ts';
import { policyOpenings } from './outsiders.ts';
import type { Scope } from './scope.ts';

export interface HsmBackup {
  readonly id: string;
  readonly arn: string;
  readonly account: string;
  readonly region: string;
  readonly cluster: string;
  readonly created: string | undefined;
  /** The state of its cluster, as far as this Region shows it. */
  readonly clusterIs: 'running' | 'emptied' | 'gone' | 'not known';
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

export async function examineBackups(scope: Scope): Promise<readonly HsmBackup[]> {
  const listing = scope.about(undefined);
  const { Clusters = [] } = (await listing.call('cloudhsm:DescribeClusters', {})) ?? {};
  const { Backups = [] } = (await scope.call('cloudhsm:DescribeBackups', {})) ?? {};
  const stateOf = (id: string): HsmBackup['clusterIs'] => {
    const cluster = Clusters.find(({ ClusterId, State }) => ClusterId === id && State !== 'DELETED');
    if (cluster) return cluster.Hsms?.length ? 'running' : 'emptied';
    return listing.isComplete ? 'gone' : 'not known';
  };
  return Promise.all(
    Backups.map(
      async ({ BackupId: id = '', BackupArn, BackupState, ClusterId, SourceCluster, CreateTimestamp }) => {
        const arn = BackupArn ?? scope.arn('cloudhsm', `backup/${id}`);
        const cluster = ClusterId ?? SourceCluster ?? 'without a name';
        const own = scope.about(arn);
        const shared =
          BackupState === 'READY'
            ? await own.call('cloudhsm:GetResourcePolicy', { ResourceArn: arn })
            : undefined;
        const openings = policyOpenings(own, shared?.Policy, {
          arn,
          actions: ['cloudhsm:DescribeBackups', 'cloudhsm:CreateCluster'],
        });
        const place = { account: scope.account.id, region: scope.region };
        return {
          id,
          arn,
          ...place,
          cluster,
          created: CreateTimestamp,
          clusterIs: stateOf(cluster),
          access: { openings, isComplete: own.isComplete },
        };
      },
    ),
  );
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
