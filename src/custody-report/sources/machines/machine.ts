/**
 * Supplies the custody report with facts about this server's machine and backups.
 *
 * The seal has *slots*, each of which is one way to unseal it: a file, a command, a PKCS#11 token or a quorum
 * of people. The *recovery folder* is where `lockholm init` puts copies of the seal and the credentials. An
 * *image* is a backup of an HSM cluster.
 */

import { existsSync } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { hostname } from 'node:os';
import { basename, dirname, join } from 'node:path';
import {
  type BackupFacts,
  type BackupRecord,
  type KeptImage,
  listBackups,
  type RemoteImages,
} from '@lockholm/backup/state';
import { replacedPath } from '@lockholm/base/files/data-files';
import { isPresent, listIfExists } from '@lockholm/base/files/missing-files';
import { readTextFile } from '@lockholm/base/files/text-file';
import { isLoopback } from '@lockholm/base/net/loopback';
import { processUser } from '@lockholm/base/processes/process-user';
import { quoteForShell } from '@lockholm/base/text/printable';
import { clusterTable, hsmBackupTable } from '@lockholm/cloudhsm';
import { OFF_SITE_BACKUP, REPLACED_DATA } from '@lockholm/custody-rules/names';
import { moveOffMachine, ROTATE_SEAL, TAKE_RECOVERY_FOLDER } from '@lockholm/custody-rules/seal-steps';
import {
  type CallSeal,
  hasPlaintextKeyIn,
  openingSlots,
  otherSeals,
  type SealState,
} from '@lockholm/keys/seal/state';
import { listAccounts } from '@lockholm/platform/auth/accounts';
import { getLastRestore } from '@lockholm/platform/auth/suspension/restore-record';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll, scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import type { Settings } from '@lockholm/settings/settings';
import { declarationsIn } from '../records/declarations.ts';
import { findOffSiteBackup } from '../records/off-site-backup.ts';
import type { KnownBackup, Machine } from '../sources.ts';

interface RunningServer {
  /** The path of the data folder. */
  readonly data: string;
  readonly seal: CallSeal;
  /** Returns the URL that clients use. */
  readonly endpoint: () => string;
}

/** Describes the server's machine, including where the seal and the credentials file are now. */
export async function machineOf(
  { data, seal, endpoint }: RunningServer,
  listenHost: string,
  recoveryFolder: string | null = null,
): Promise<Machine> {
  const [state, names] = await Promise.all([seal({ call: 'describe' }), readdir(data)]);
  const files = names.filter((name) => name.startsWith('credentials'));
  const accessKeys = await Promise.all(files.map((name) => accessKeysIn(join(data, name))));
  const left = recoveryFolder === null ? [] : await namesInRecoveryFolder(recoveryFolder, state);
  const isLeft = (start: string) => left.some((name) => name.startsWith(start));
  return {
    host: hostname(),
    user: processUser(),
    endpoint: endpoint(),
    listensBeyondHost: !isLoopback(listenHost),
    seal: state.KeyHost
      ? sealOnKeyHost(state, names, isLeft('seal'))
      : await describeLocalSeal(isLeft('seal') ? withRecoveryCopy(state) : state, data),
    accessKeysInFolder: accessKeys.flat(),
    ...(recoveryFolder !== null && { hasRecoveryFolder: true }),
    ...(isLeft('credentials') && { hasRecoveryKey: true }),
    ...(['credentials', 'lockholm.yaml', 'cluster-'].some(isLeft) && { isRecoveryFolderConnected: true }),
  };
}

/**
 * Lists the recovery folder, which is empty if its disk was removed. If only root can list it, or its disk
 * was mounted after the sandbox was set up, it is assumed to contain what `init` put there. That includes the
 * seal, unless the seal was created on a key host and no copy is found.
 */
const namesInRecoveryFolder = (folder: string, { KeyHostSince }: SealState): Promise<readonly string[]> =>
  listIfExists(folder).catch(async () =>
    KeyHostSince !== 1 || (await isPresent(join(folder, 'seal'))) ? ['seal', 'credentials'] : ['credentials'],
  );

/**
 * A placeholder for the path of the seal's copy in the recovery folder, which the server may be unable to
 * reach.
 */
const RECOVERY_COPY = '';

/**
 * Adds the copy in the recovery folder to the seal's state. The copy's age is unknown, so it counts as having
 * every slot that the seal has had.
 */
function withRecoveryCopy(state: SealState): SealState {
  const { Slots, RemovedSlots, Generation, Copies = [] } = state;
  const all = [...Slots.map((slot) => ({ ...slot, Generation })), ...RemovedSlots];
  return { ...state, Copies: [...Copies, { Path: RECOVERY_COPY, Slots: all }] };
}

/**
 * Whether a slot can unseal automatically, which is true of all but a quorum. A command or a PKCS#11 token
 * can be stolen with the machine, just like a file.
 */
const unsealsAutomatically = ({ Kind }: { readonly Kind: string }): boolean => Kind !== 'quorum';

/** Describes how the seal, and any copy of it on this machine, can be unsealed. */
async function describeLocalSeal(state: SealState, data: string): Promise<Machine['seal']> {
  const found = await Promise.all(
    [state, ...otherSeals(state)].map(({ Path }) => Path === RECOVERY_COPY || canOpen(Path)),
  );
  const needsQuorum = !openingSlots(state).some(unsealsAutomatically);
  const steps = earlierSealSteps(state, data);
  return {
    ...describeSlots(state),
    isThere: found.includes(true) && !needsQuorum,
    inDataFolder: hasPlaintextKeyIn(data, state),
    ...(steps.length > 0 && { earlierSealSteps: steps }),
    ...(needsQuorum && { needsQuorum }),
  };
}

/**
 * Describes a seal that is on a key host. `names` are the files of the data folder. The age of any seal file
 * on this machine is unknown, so it counts as a copy of the key host's seal that unseals automatically.
 */
function sealOnKeyHost(state: SealState, names: readonly string[], isInRecovery: boolean): Machine['seal'] {
  const steps = [
    ...names
      .filter((name) => name.startsWith('seal') && name !== 'seal-pin-refused')
      .map((name) => moveOffMachine(`DATA_FOLDER/${quoteForShell(name)}`)),
    ...(isInRecovery ? [TAKE_RECOVERY_FOLDER] : []),
  ];
  const needsQuorum = steps.length === 0 && !openingSlots(state).some(unsealsAutomatically);
  return {
    ...describeSlots(state),
    isOnKeyHost: true,
    // A restored backup can use the key host, whatever its slots are.
    isThere: true,
    inDataFolder: false,
    ...(steps.length > 0 && { earlierSealSteps: steps }),
    ...(needsQuorum && { needsQuorum }),
  };
}

function describeSlots({ Path: path, Slots, RemovedSlots, Rotated }: SealState) {
  const holders = [...Slots, ...RemovedSlots].filter(({ Kind }) => Kind !== 'file').map(({ Id }) => Id);
  return {
    path,
    slots: Slots.filter(({ Proved }) => Proved).map(({ Id }) => Id),
    ...(holders.length > 0 && { heldSlots: [...new Set(holders)] }),
    ...(Rotated !== undefined && { rotated: Date.parse(Rotated) }),
  };
}

/**
 * Returns the steps that remove every way to unseal automatically, other than the present slots. The steps
 * reveal no path to a tenant.
 */
function earlierSealSteps(state: SealState, data: string): readonly string[] {
  const removal = (path: string) => {
    if (path === RECOVERY_COPY) return TAKE_RECOVERY_FOLDER;
    if (path === state.Next?.Path) return 'Install the next seal, as lockholm seal show describes.';
    const folder = dirname(path) === data ? 'DATA_FOLDER' : 'SEAL_FOLDER';
    return moveOffMachine(`${folder}/${quoteForShell(basename(path))}`);
  };
  const removed = state.RemovedSlots.filter(({ Generation }) => Generation === state.Generation);
  return [
    ...otherSeals(state).flatMap(({ Path, Slots }) =>
      Slots.some(unsealsAutomatically) ? removal(Path) : [],
    ),
    ...(removed.some(unsealsAutomatically) ? [ROTATE_SEAL] : []),
  ];
}

const canOpen = (path: string): Promise<boolean> =>
  stat(path).then(
    () => true,
    () => false,
  );

/** Returns the access key ids of all profiles in a credentials file. */
async function accessKeysIn(path: string): Promise<readonly string[]> {
  const text = await readTextFile(path, { isLenient: true }).catch(() => '');
  return [...text.matchAll(/^[\t ]*aws_access_key_id\s*=\s*(\w+)/gm)].map(([, id = '']) => id);
}

type Copy = BackupRecord & Pick<KnownBackup, 'holders'>;

/**
 * Returns the records of the backups, and of other copies of the data: what `lockholm recover` has replaced,
 * and an off-site backup.
 */
async function listCopies(rows: Rows, data: string): Promise<readonly Copy[]> {
  const backups = (await listBackups(rows)).map(({ value }) => value);
  return [
    ...backups,
    ...(await replacedData(rows, data, backups)),
    ...(await describeOffSiteBackup(rows, backups)),
  ];
}

/**
 * Describes the data that `lockholm recover` has replaced, while that exists. Its history may differ from the
 * server's, so it counts as having everything from before the restore.
 */
async function replacedData(rows: Rows, data: string, backups: readonly BackupRecord[]): Promise<Copy[]> {
  const path = replacedPath(data);
  if (!existsSync(path)) return [];
  const completed = (await getLastRestore(rows))?.value.started;
  const created = await earliestTime(rows, completed ?? 0);
  const times = { created, ...(completed !== undefined && { completed }) };
  return [
    {
      id: REPLACED_DATA,
      path,
      status: 'Complete',
      ...times,
      holds: await allKeysAndClustersEver(rows, backups),
    },
  ];
}

/**
 * Describes the off-site backup that another machine pulls. It counts as having everything that any
 * repository had during its retention.
 */
async function describeOffSiteBackup(rows: Rows, backups: readonly BackupRecord[]): Promise<Copy[]> {
  const copy = findOffSiteBackup(await declarationsIn(rows));
  if (copy === undefined) return [];
  const { holders, since, erasedBy } = copy;
  const remoteImages: Record<string, RemoteImages> = {};
  // A machine that sends no new image leaves its old one in each recovery point. So the oldest off-site
  // backup may have an image from long before its own time, and only the prunings up to that time bound its
  // age.
  for (const [name, images] of backups.flatMap(({ holds }) => Object.entries(holds?.remoteImages ?? {}))) {
    const earlier = remoteImages[name];
    const { prunings = [] } = images;
    const unpruned = earlier?.since ?? (prunings.length === 0 ? images.since : 0);
    const bound = prunings.findLast(([time]) => time <= since)?.[1] ?? unpruned;
    const hostOpens = images.hostOpens || earlier?.hostOpens === true;
    remoteImages[name] = { ...images, since: Math.min(since, bound, images.since), hostOpens };
  }
  return [
    {
      id: OFF_SITE_BACKUP,
      path: '',
      status: 'Complete',
      created: since || (await earliestTime(rows, Infinity)),
      holds: { ...(await allKeysAndClustersEver(rows, backups)), remoteImages },
      holders,
      ...(erasedBy && { deleted: { time: erasedBy.from, how: 'declared', eventId: erasedBy.event } }),
    },
  ];
}

const earliestTime = async (rows: Rows, latest: number): Promise<number> =>
  (await listAccounts(rows)).reduce((first, each) => Math.min(first, each.created), latest);

/**
 * Returns the ids of the domain keys (which encrypt all stored key material), and the HSM clusters that the
 * server has had at any time.
 */
async function allKeysAndClustersEver(rows: Rows, backups: readonly BackupRecord[]): Promise<BackupFacts> {
  const hsmImages: Record<string, boolean> = {};
  // The records also name clusters that have no row any more, and show whether the seal could ever unlock
  // one.
  for (const [id, sealOpens] of backups.flatMap(({ holds }) => Object.entries(holds?.hsmImages ?? {})))
    hsmImages[id] ||= sealOpens;
  for await (const { value: cluster } of scanAll(rows, clusterTable, ''))
    if (cluster.elsewhere === undefined) hsmImages[cluster.id] ||= cluster.start === 'automatic';
  const keptImages: Record<string, KeptImage> = {};
  for (const [id, kept] of backups.flatMap(({ holds }) => Object.entries(holds?.keptImages ?? {}))) {
    const other = keptImages[id] ?? kept;
    const until = Math.max(kept.until ?? Infinity, other.until ?? Infinity);
    keptImages[id] = { since: Math.min(kept.since, other.since), ...(until < Infinity && { until }) };
  }
  // Count all domain keys up to the highest. Pruning removes the earlier ids from the records, but not their
  // keys from the copy.
  const highest = Math.max(0, ...new Set(backups.flatMap(({ holds }) => holds?.domainKeys ?? [])));
  return { domainKeys: Array.from({ length: highest }, (_, i) => i + 1), hsmImages, keptImages };
}

/** Returns every backup that holds or held anything, including deleted ones, with its current location. */
export async function knownBackups(
  rows: Rows,
  { data, backup }: Pick<Settings, 'data' | 'backup'>,
  isPruningStopped = false,
): Promise<readonly KnownBackup[]> {
  const all = (await listCopies(rows, data)).filter(({ holds }) => holds !== undefined);
  // The server prunes only the repository that it writes to.
  const known = await Promise.all(all.map((each) => toKnownBackup(each, backup !== null && !each.isLeft)));
  return known.map((each) =>
    isPruningStopped && each.days !== undefined ? { ...each, isPruningStopped } : each,
  );
}

/** Returns the backups that the custody report may still count: all but those that the server has removed. */
export async function keptBackups(rows: Rows, data: string): Promise<readonly BackupRecord[]> {
  return (await listCopies(rows, data)).filter(
    ({ holds, deleted, provider }) => holds && (deleted?.how !== 'removed' || provider !== undefined),
  );
}

/**
 * Returns the ids of the HSM backups that an existing server backup contains. An HSM backup whose row is
 * damaged is included.
 */
export async function copiedHsmBackups(rows: Rows, data: string): Promise<ReadonlySet<string>> {
  const existing = (await listCopies(rows, data)).filter(
    ({ holds, deleted, provider }) => holds && (!deleted || provider !== undefined),
  );
  const copied = new Set<string>();
  for await (const { id, value } of scanAllPastDamage(rows, hsmBackupTable, '')) {
    const { created = 0, deletion = Infinity, elsewhere } = value ?? {};
    const overlaps = (backup: BackupRecord) =>
      elsewhere === undefined && created <= (backup.completed ?? Infinity) && deletion >= backup.created;
    if (existing.some(overlaps)) copied.add(id.slice(id.lastIndexOf('/') + 1));
  }
  return copied;
}

async function toKnownBackup(record: Copy, isPruned: boolean): Promise<KnownBackup> {
  const { id, path, created, completed, holds, deleted } = record;
  // A repository may be on a mount that hangs, so it is assumed to exist without a check.
  const isThere = (record.kind === 'repository' && deleted === undefined) || (await canOpen(path));
  return {
    id,
    path,
    created,
    completed,
    domainKeys: holds?.domainKeys ?? [],
    ...(record.kind && { kind: record.kind }),
    ...(record.holders && { holders: record.holders }),
    ...(isPruned && record.days !== undefined && { days: record.days }),
    ...(record.isVersioned && { keepsVersions: true }),
    ...(holds?.remoteImages && { remoteImages: Object.values(holds.remoteImages) }),
    ...(holds?.hsmImages && { hsmImages: holds.hsmImages }),
    ...(holds?.keptImages && { keptImages: holds.keptImages }),
    deleted: deleted && { time: deleted.time, how: deleted.how, entry: deleted.eventId },
    where: record.provider !== undefined ? 'bucket' : isThere ? 'machine' : 'moved',
  };
}
