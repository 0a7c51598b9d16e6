/** Supplies the custody report with facts about this server's machine and backups. */

import { existsSync } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import { hostname } from 'node:os';
import { basename, join } from 'node:path';
import { type BackupRecord, listBackups } from '../../backup/record.ts';
import { RESTORE_ROW, restoreTable } from '../../backup/restore/suspension.ts';
import { isLoopback } from '../../core/loopback.ts';
import { processUser } from '../../core/process-user.ts';
import { moveRecoveryFile, REPLACED_DATA } from '../../custody/collect/names.ts';
import type { KnownBackup, Machine } from '../../custody/collect/sources.ts';
import { listAccounts } from '../../platform/auth/accounts.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { scanAll } from '../../platform/database/scan-all.ts';
import { replacedPath } from '../../platform/files/data-files.ts';
import { shareDisk } from '../../platform/files/disks.ts';
import { listIfExists } from '../../platform/files/missing-files.ts';
import {
  hasKeyInClear,
  hasKeyInClearIn,
  openingSlots,
  otherSeals,
  type SealState,
} from '../../seal/state.ts';
import { clusterTable, hsmBackupTable } from '../../services/cloudhsm/index.ts';
import type { ServerFacts } from '../parts.ts';

/** Describes the server's machine, including where the seal and the credentials file are now. */
export async function machineOf(
  { data, seal, endpoint }: Pick<ServerFacts, 'data' | 'seal' | 'endpoint'>,
  listenHost: string,
  recoveryFolder: string | null = null,
): Promise<Machine> {
  const [state, names] = await Promise.all([seal({ call: 'describe' }), readdir(data)]);
  const files = names.filter((name) => name.startsWith('credentials'));
  const accessKeys = await Promise.all(files.map((name) => accessKeysIn(join(data, name))));
  const left = recoveryFolder === null ? [] : await namesOnDataDisk(recoveryFolder, data);
  const isLeft = (start: string) => left.some((name) => name.startsWith(start));
  return {
    host: hostname(),
    user: processUser(),
    endpoint: endpoint(),
    listensBeyondHost: !isLoopback(listenHost),
    seal: await weakestSlot(isLeft('seal') ? withRecoveryCopy(state) : state, data),
    accessKeysInFolder: accessKeys.flat(),
    ...(isLeft('credentials') && { hasRecoveryKeyOnDisk: true }),
  };
}

/** Lists the recovery folder, unless it is away or on another disk. If only root can look, it has what `init` put there. */
async function namesOnDataDisk(folder: string, data: string): Promise<readonly string[]> {
  if ((await isOnDiskOf(data, folder)) === false) return [];
  return listIfExists(folder).catch(() => ['seal', 'credentials']);
}

/** This stands for the path of that copy, which the server may be unable to reach. */
const RECOVERY_COPY = '';

/** The copy's age is unknown, so it counts as having every slot that the seal has had. */
function withRecoveryCopy(state: SealState): SealState {
  const { Slots, RemovedSlots, Generation, Copies = [] } = state;
  const all = [...Slots.map((slot) => ({ ...slot, Generation })), ...RemovedSlots];
  return { ...state, Copies: [...Copies, { Path: RECOVERY_COPY, Slots: all }] };
}

/** A program or a PIN may be anywhere, so its slot counts as a file slot unless it is declared off the disk. */
async function weakestSlot(state: SealState, data: string): Promise<Machine['seal']> {
  const { Path: path, Slots, RemovedSlots, Rotated } = state;
  const onDisk = await Promise.all(
    [state, ...otherSeals(state)].map(({ Path }) => Path === RECOVERY_COPY || isOnDiskOf(data, Path)),
  );
  const isFound = onDisk.some((each) => each !== undefined);
  // If the seal was removed after the start, its disk is unknown, so assume that it is the data disk.
  const isOnDataDisk = !isFound || onDisk.includes(true);
  const programs = openingSlots(state).filter(({ Kind }) => Kind === 'command' || Kind === 'pkcs11');
  const isInClear = hasKeyInClear(state);
  const needsQuorum = !isInClear && programs.length === 0;
  const steps = leftoverSteps(state, onDisk[0] === false);
  const holders = [...Slots, ...RemovedSlots].filter(({ Kind }) => Kind !== 'file').map(({ Id }) => Id);
  return {
    path,
    isThere: isFound && !needsQuorum,
    inDataFolder: hasKeyInClearIn(data, state),
    onDataDisk: isOnDataDisk && (isInClear || programs.some(({ OffDisk }) => !OffDisk)),
    ...(steps.length > 0 && { leftoverSteps: steps }),
    ...(needsQuorum && { needsQuorum }),
    ...(holders.length > 0 && { heldSlots: [...new Set(holders)] }),
    ...(programs.some(({ OffDisk }) => OffDisk) && { isDeclaredOffDisk: true }),
    ...(Rotated !== undefined && { rotated: Date.parse(Rotated) }),
  };
}

/** Returns the steps that remove what a copy of the disk opens, if that is none of the present slots. */
function leftoverSteps({ Copies = [], ...state }: SealState, isOnOtherDisk: boolean): readonly string[] {
  const isOnDisk = ({ Kind, OffDisk }: { Kind: string; OffDisk: boolean }) => Kind !== 'quorum' && !OffDisk;
  const copies = Copies.filter(({ Slots }) => Slots.some(isOnDisk)).map(({ Path }) =>
    Path === RECOVERY_COPY
      ? moveRecoveryFile('seal')
      : `Remove the file ${basename(Path)} from the data folder.`,
  );
  const move = 'Move the seal to another disk, and restart the server with --seal and its path.';
  if (state.Slots.some(isOnDisk)) return isOnOtherDisk || copies.length === 0 ? copies : [move, ...copies];
  if (!openingSlots(state).some(isOnDisk)) return copies;
  return [
    ...(openingSlots({ ...state, Retired: [] }).some(isOnDisk) ? ['lockholm seal rotate --yes'] : []),
    'Move the earlier seals, which lockholm seal show lists, off the machine.',
    ...copies,
  ];
}

/** Whether the thief of the data's disk gets `path`, as on another partition. Undefined if it cannot be accessed. */
export const isOnDiskOf = (data: string, path: string): Promise<boolean | undefined> =>
  Promise.all([stat(data), stat(path)])
    .then(([one, other]) => one.dev === other.dev || shareDisk(data, path))
    .catch(() => undefined);

/** Returns the access key ids of all profiles in a credentials file. */
async function accessKeysIn(path: string): Promise<readonly string[]> {
  const text = await readFile(path, 'utf8').catch(() => '');
  return [...text.matchAll(/^[\t \ufeff]*aws_access_key_id\s*=\s*(\w+)/gm)].map(([, id = '']) => id);
}

/**
 * Returns the records of the backups, and one for the data that `lockholm recover` has replaced, while that exists. Its
 * history may differ from the server's, so it counts as having everything from before the restore.
 */
async function listCopies(rows: Rows, data: string): Promise<readonly BackupRecord[]> {
  const backups = (await listBackups(rows)).map(({ value }) => value);
  const path = replacedPath(data);
  if (!existsSync(path)) return backups;
  const completed = (await rows.get(restoreTable, RESTORE_ROW))?.value.started;
  const created = (await listAccounts(rows)).reduce(
    (first, each) => Math.min(first, each.created),
    completed ?? 0,
  );
  const hsmImages: Record<string, boolean> = {};
  // The records also name clusters that have no row any more, and show whether the seal has ever opened one.
  for (const [id, sealOpens] of backups.flatMap(({ holds }) => Object.entries(holds?.hsmImages ?? {})))
    hsmImages[id] ||= sealOpens;
  for await (const { value: cluster } of scanAll(rows, clusterTable, ''))
    if (cluster.elsewhere === undefined) hsmImages[cluster.id] ||= cluster.start === 'unattended';
  // Pruning removes the earlier ids from the records, but not their keys from this folder.
  const highest = Math.max(0, ...new Set(backups.flatMap(({ holds }) => holds?.domainKeys ?? [])));
  const domainKeys = Array.from({ length: highest }, (_, i) => i + 1);
  const times = { created, ...(completed !== undefined && { completed }) };
  return [
    ...backups,
    { id: REPLACED_DATA, path, status: 'Complete', ...times, holds: { domainKeys, hsmImages } },
  ];
}

/** Returns every backup that holds or held anything, including deleted ones, with its current location. */
export async function knownBackups(rows: Rows, data: string): Promise<readonly KnownBackup[]> {
  const all = await listCopies(rows, data);
  return Promise.all(all.flatMap((value) => (value.holds === undefined ? [] : [toKnownBackup(value, data)])));
}

/** Returns the ids of the HSM backups that are contained in an existing server backup. */
export async function copiedHsmBackups(rows: Rows, data: string): Promise<ReadonlySet<string>> {
  const existing = (await listCopies(rows, data)).filter(
    ({ holds, deleted, provider }) => holds && (!deleted || provider !== undefined),
  );
  const copied = new Set<string>();
  for await (const {
    value: { id, created, deletion = Infinity, elsewhere },
  } of scanAll(rows, hsmBackupTable, '')) {
    const overlaps = (backup: BackupRecord) =>
      elsewhere === undefined && created <= (backup.completed ?? Infinity) && deletion >= backup.created;
    if (existing.some(overlaps)) copied.add(id);
  }
  return copied;
}

async function toKnownBackup(record: BackupRecord, data: string): Promise<KnownBackup> {
  const { id, path, created, completed, holds, deleted } = record;
  // A repository may be on a mount that hangs, so its place comes from the record.
  const isRecorded = record.kind === 'repository' && deleted === undefined;
  const onDisk = isRecorded ? record.onDataDisk !== false : await isOnDiskOf(data, path);
  return {
    id,
    path,
    created,
    completed,
    domainKeys: holds?.domainKeys ?? [],
    ...(record.kind && { kind: record.kind }),
    ...(record.days !== undefined && { days: record.days }),
    ...(holds?.remoteImages && { remoteImages: Object.values(holds.remoteImages) }),
    ...(holds?.hsmImages && { hsmImages: holds.hsmImages }),
    deleted: deleted && { time: deleted.time, how: deleted.how, entry: deleted.eventId },
    where:
      record.provider !== undefined
        ? 'bucket'
        : onDisk === undefined
          ? 'moved'
          : onDisk
            ? 'data disk'
            : 'other disk',
  };
}
