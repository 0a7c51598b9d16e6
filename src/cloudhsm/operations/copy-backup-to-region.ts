import type { CopyBackupToRegionRequest, Tag } from '@lockholm/base/aws/shapes/cloudhsmv2';
import { parseRegion, type Region } from '@lockholm/base/ids';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Resolver } from '@lockholm/platform/service/operation';
import { existing } from '@lockholm/platform/service/resolvers';
import { type CloudHsm, operation } from '../dependencies.ts';
import { invalidRequest } from '../errors.ts';
import { type BackupRecord, backupRowId, hsmBackupTable, type StoredBackup } from '../model/backup.ts';
import { requireReady } from '../model/backup-lookup.ts';
import { hsmLimitTable } from '../model/cluster-lookup.ts';
import { backupArn, newId } from '../model/ids.ts';
import { requireNoReservedTags, requireValidTags } from '../model/tags.ts';
import { backupResource, taggingTargets } from '../resources.ts';

/** The most backup copies in one account. Copies never expire, and each can take 64 MiB on every HSM host. */
const MAX_COPIES = 100;

/** The source backup, and the Region, id and tags of its copy. */
interface Copy {
  readonly source: StoredBackup;
  readonly region: Region;
  readonly id: string;
  readonly tags: readonly Tag[];
}

/**
 * Resolves the source backup and the permissions to check. The caller needs the action in both Regions, and
 * TagResource if the copy gets tags (Service Authorization Reference, "dependent actions").
 */
const onBothRegions: Resolver<CopyBackupToRegionRequest, Copy, CloudHsm> = async (
  input,
  call,
  parts,
  action,
) => {
  const { account } = call;
  const region = parseRegion(input.DestinationRegion);
  if (region === undefined || !parts.serves(region))
    throw invalidRequest(`The Region ${input.DestinationRegion} is not served here.`);
  const { targets, resolved } = await existing(backupResource, 'BackupId')(input, call, parts, action);
  const id = newId('backup');
  const tags = input.TagList ?? (await parts.backups.get(call, input.BackupId))?.value.tags ?? [];
  const inDestination = [...targets, ...taggingTargets(backupArn({ account, region }, id), account, tags)];
  return {
    targets: [...targets, ...inDestination.map((target) => ({ ...target, region }))],
    resolved: () => ({ source: resolved(), region, id, tags }),
  };
};

/**
 * CloudHSM API reference, "CopyBackupToRegion". The copy has no resource policy, and no cluster's retention
 * applies.
 */
export const copyBackupToRegion = operation('CopyBackupToRegion', {
  on: onBothRegions,
  accepts: 'all',
  readOnly: false,
  audit: ['BackupId', 'DestinationRegion', 'TagList'],
  async run(_input, call, { source: stored, region, id, tags }, parts) {
    const { content, policy: _policy, restoredBy: _restoredBy, ...source } = requireReady(stored);
    if (region === call.region) throw invalidRequest(`The backup is in ${region} already.`);
    requireValidTags(tags);
    requireNoReservedTags(tags.map(({ Key }) => Key));
    const copy: BackupRecord = {
      ...source,
      region,
      id,
      state: 'CREATE_IN_PROGRESS',
      neverExpires: false,
      tags,
      source: { region: source.region, backupId: source.id, copied: call.time, size: content?.size ?? 0 },
    };
    call.record.responseElements = { destinationBackupArn: backupArn(copy, id) };
    await call.commit(
      joinChanges(
        await countCopy(call.account, parts),
        hsmBackupTable.insert(backupRowId(copy, id), copy),
        parts.timers.takeBackup({ account: call.account, region, backupId: id }, call.time),
      ),
    );
    return {
      DestinationBackup: {
        CreateTimestamp: source.created,
        SourceRegion: source.region,
        SourceBackup: source.id,
        SourceCluster: source.clusterId,
      },
    };
  },
});

/** Returns a change that conflicts with concurrent copies. Rejects if the account has reached its limit. */
async function countCopy(account: string, { rows }: CloudHsm): Promise<RowsChange> {
  const id = `${account}/copies`;
  const limit = await rows.get(hsmLimitTable, id);
  let copies = 0;
  for await (const { value } of scanAll(rows, hsmBackupTable, `${account}/`))
    if (value.source !== undefined && value.state !== 'DELETED') copies += 1;
  if (copies >= MAX_COPIES)
    throw invalidRequest(`There are ${MAX_COPIES} copies of backups in this account, which is the limit.`);
  return hsmLimitTable.upsert(id, limit, {});
}
