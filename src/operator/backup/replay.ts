/** Replays changes from the journal in a restored store. Each step is idempotent. */

import type { JsonObject } from '../../core/json.ts';
import { accessKeyDeletion, accessKeyTable } from '../../platform/auth/access-keys.ts';
import { Directory } from '../../platform/auth/directory/directory.ts';
import type { RowsChange } from '../../platform/database/rows-contract.ts';
import { joinChanges } from '../../platform/database/table.ts';
import { replaceKey } from '../../services/kms/change.ts';
import type { KeyRecord } from '../../services/kms/key.ts';
import type { Kms } from '../../services/kms/kms.ts';
import { destroyWhenDue } from '../../services/kms/maintenance.ts';
import { deletionTimer, withoutDeletion, withScheduledDeletion } from '../../services/kms/rules/deletion.ts';
import { withState } from '../../services/kms/rules/imported-material.ts';
import { encodeServerEvent } from '../server-event.ts';
import { commitReplayed, findKey, type ReplayParts } from './replay-key.ts';
import { replayMaterials } from './replay-materials.ts';
import type { AccessKeyStatus, Desired, DesiredKey, ReplayState } from './replay-state.ts';

export interface ReplaySummary {
  readonly keysDeleted: number;
  readonly keysChanged: number;
  /** Imported key material. */
  readonly materialsDeleted: number;
  readonly materialsChanged: number;
  readonly grantsRevoked: number;
  readonly accessKeysChanged: number;
  /**
   * ARNs of keys that were created after the backup. Their ciphertexts can no longer be decrypted, unless the key is a
   * replica whose primary key was restored.
   */
  readonly keysLost: readonly string[];
  /**
   * Ids of key material that is newer than the backup. If a rotation created it, its ciphertexts are lost. If it was
   * imported, it must be imported again.
   */
  readonly materialsLost: readonly string[];
  readonly eventsUnreadable: readonly string[];
}

/** Resolves when every key has its final state and deleted key material is erased. */
export async function applyReplay(replay: ReplayState, parts: ReplayParts): Promise<ReplaySummary> {
  let [keysDeleted, keysChanged, accessKeysChanged] = [0, 0, 0];
  for (const arn of new Set([...replay.keys.keys(), ...replay.policies.keys()])) {
    if (await replayKey(arn, replay, parts)) keysChanged += 1;
    if (await replayDeletion(arn, replay, parts)) keysDeleted += 1;
  }
  const grantsRevoked = await replayGrants(replay, parts);
  const { materialsDeleted, materialsChanged } = await replayMaterials(replay, parts);
  if (keysDeleted + materialsDeleted > 0) await parts.kms.erase();
  for (const [id, { status, by }] of replay.accessKeys) {
    if (await replayAccessKey(id, status, by, parts)) accessKeysChanged += 1;
  }
  const { keysLost, materialsLost } = await findLost(replay, parts.kms);
  return {
    keysDeleted,
    keysChanged,
    materialsDeleted,
    materialsChanged,
    grantsRevoked,
    accessKeysChanged,
    keysLost,
    materialsLost,
    eventsUnreadable: replay.unreadable,
  };
}

async function replayKey(arn: string, replay: ReplayState, parts: ReplayParts): Promise<boolean> {
  const stored = await findKey(arn, parts.kms);
  if (stored === undefined) return false;
  const state = replay.keys.get(arn);
  const policy = replay.policies.get(arn);
  const value: KeyRecord = {
    ...(state === undefined
      ? stored.value
      : inState(withoutDeletion(stored.value), state, parts.clock.now())),
    ...(policy === undefined ? {} : { policy: policy.policy }),
  };
  if (isSame(value, stored.value)) return false;
  const facts = {
    keyState: state?.state === 'Deleted' ? 'Deleted' : value.state,
    ...(state?.state === 'PendingDeletion' && { deletionDate: new Date(state.deletionDate).toISOString() }),
    policyChanged: value.policy !== stored.value.policy,
    ...causeOf(state ?? policy),
  };
  const change = joinChanges(replaceKey(stored, value), timersOf(value, state, parts.kms));
  await commitReplayed(parts, encodeServerEvent(parts, 'KeyStateRepeated', facts, [arn]), change);
  return true;
}

const isSame = (a: KeyRecord, b: KeyRecord): boolean =>
  a.state === b.state &&
  a.deletionDate === b.deletionDate &&
  a.deletionWindow === b.deletionWindow &&
  a.policy === b.policy;

const causeOf = (desired: Desired<object> | undefined): JsonObject =>
  desired === undefined ? {} : { event: desired.by };

/** A key to be deleted gets a deletion date in the past first, so that the usual code deletes it. */
function inState(key: KeyRecord, desired: DesiredKey, time: number): KeyRecord {
  switch (desired.state) {
    case 'Deleted':
      return { ...key, state: 'PendingDeletion', deletionDate: 0 };
    case 'PendingDeletion':
      return { ...key, state: desired.state, deletionDate: desired.deletionDate };
    case 'PendingReplicaDeletion':
      return withScheduledDeletion(key, desired.deletionWindow, time);
    case 'Enabled':
    case 'Disabled':
      return withState(key, desired.state);
  }
}

function timersOf(key: KeyRecord, desired: DesiredKey | undefined, kms: Kms): RowsChange {
  if (desired?.state === 'PendingDeletion' || desired?.state === 'PendingReplicaDeletion')
    return deletionTimer(key, kms.timers);
  if (desired?.state === 'Enabled' && key.rotation.enabled)
    return kms.timers.rotateAt(key, key.rotation.next);
  return {};
}

/** The caller erases the deleted rows, once for all keys. */
async function replayDeletion(
  arn: string,
  { keys }: ReplayState,
  { kms, clock }: ReplayParts,
): Promise<boolean> {
  if (keys.get(arn)?.state !== 'Deleted') return false;
  const stored = await findKey(arn, kms);
  if (stored === undefined) return false;
  const { account, region, id } = stored.value;
  await destroyWhenDue({ account, region, keyId: id }, clock.now(), { ...kms, erase: async () => {} });
  return true;
}

async function replayAccessKey(
  id: string,
  status: AccessKeyStatus,
  by: string,
  parts: ReplayParts,
): Promise<boolean> {
  const stored = await parts.kms.rows.get(accessKeyTable, id);
  if (stored === undefined || stored.value.status === status) return false;
  const change: RowsChange =
    status === 'Deleted'
      ? await accessKeyDeletion(stored, new Directory(parts.kms.rows))
      : accessKeyTable.update(stored, { ...stored.value, status });
  const facts = { accessKeyId: id, status, event: by };
  const event = encodeServerEvent(parts, 'AccessKeyStatusRepeated', facts, [stored.value.principal]);
  await commitReplayed(parts, event, change);
  return true;
}

async function findLost({ made, rotated, materials }: ReplayState, kms: Kms) {
  const keysLost: string[] = [];
  const materialsLost: string[] = [];
  for (const arn of made) {
    if ((await findKey(arn, kms)) === undefined) keysLost.push(arn);
  }
  for (const [arn, ids] of rotated) {
    const held = (await findKey(arn, kms))?.value.materials.map(({ id }) => id as string);
    if (held !== undefined) materialsLost.push(...ids.filter((id) => !held.includes(id)));
  }
  for (const [arn, replay] of materials) {
    const held = (await findKey(arn, kms))?.value.materials ?? [];
    const present = held.filter(({ imported }) => imported?.present).map(({ id }) => id as string);
    for (const [id, { gone }] of replay) if (gone === false && !present.includes(id)) materialsLost.push(id);
  }
  return { keysLost, materialsLost: [...new Set(materialsLost)] };
}

/** Revokes again the grants whose revocation is in the journal only. Resolves with how many there were. */
async function replayGrants({ grants }: ReplayState, parts: ReplayParts): Promise<number> {
  let revoked = 0;
  for (const [grantId, { arn, by }] of grants) {
    const key = await findKey(arn, parts.kms);
    const grant = key && (await parts.kms.grants.find(key.value, key.value.id, grantId));
    if (key === undefined || grant === undefined) continue;
    const event = encodeServerEvent(parts, 'GrantRevocationRepeated', { grantId, event: by }, [arn]);
    await commitReplayed(parts, event, await parts.kms.grants.drop(key, grant));
    revoked += 1;
  }
  return revoked;
}
