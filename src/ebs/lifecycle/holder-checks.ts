/**
 * Revokes, suspends and resumes connection keys as their holders' access changes. The leader checks all keys
 * every few seconds (holder-schedule.ts), because access depends on too much to watch: policies, groups, tags,
 * access keys, KMS grants and the time.
 *
 * A key stops only when two checks in a row agree, so that replacing a policy by deleting it first usually
 * closes no connection. A check that fails changes nothing.
 */

import { isDeepStrictEqual } from 'node:util';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { unlessAborted } from '@lockholm/base/scheduling/unless-aborted';
import { Directory } from '@lockholm/platform/auth/directory/directory';
import { principalId } from '@lockholm/platform/auth/directory/principal-ids';
import type { Lapse } from '@lockholm/platform/auth/lasting-access';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import { ignoreDamage } from '@lockholm/platform/database/damage';
import type { Stored } from '@lockholm/platform/database/rows-contract';
import type { Ec2 } from '../dependencies.ts';
import { accountsBehind } from '../model/data-keys.ts';
import {
  hasPendingKeys,
  identityOf,
  isSuspended,
  validKeys,
  withKey,
  withKeysRevoked,
  withSuspension,
} from '../model/key-holders.ts';
import { type Attachment, type ConnectionKey, type VolumeRecord, volumeTable } from '../model/rows.ts';
import { findLapse } from '../requests/holder-access.ts';
import { arnOf, findVolume } from '../resources.ts';
import type { ResourceRef } from './cleanup.ts';

type Outcome = Lapse['outcome'] | 'resumed';
type Decision = Partial<Omit<Lapse, 'outcome'>> & { readonly outcome: Outcome };
/** The lapses that one check has found, by the key's identity. */
type Findings = Map<string, Lapse['outcome']>;

const eventNames: Readonly<Record<Outcome, string>> = {
  revoked: 'RevokeConnectionKey',
  suspended: 'SuspendConnectionKey',
  resumed: 'ResumeConnectionKey',
};

/** Checks the holders of connection keys, and remembers what its last check has found. */
export class HolderChecks {
  readonly #ec2: Ec2;
  #earlier: Findings = new Map();

  constructor(ec2: Ec2) {
    this.#ec2 = ec2;
  }

  /**
   * Checks every key of these volumes once. If some could not be checked, it rejects after it has checked the
   * others.
   */
  async run(volumes: readonly ResourceRef[], signal?: AbortSignal): Promise<void> {
    const { rows, peers, backup } = this.#ec2;
    const found: Findings = new Map();
    const failures: unknown[] = [];
    const remember = (error: unknown): void => void failures.push(error);
    const settling: Promise<void>[] = [];
    await peers?.catchUp();
    for (const name of volumes) {
      const volume = (await findVolume(rows, name, name.id).catch(ignoreDamage))?.value;
      const attachment = volume?.attachment;
      if (volume === undefined || attachment?.state !== 'attached') continue;
      // A suspended account's requests are refused whatever its policies say, and the operator's suspension
      // ends the export. But while only the KMS key's account awaits recovery, an existing export continues.
      if (backup.isSuspended(volume.account) || accountsBehind(volume).some(backup.isSuspendedByOperator))
        continue;
      for (const key of validKeys(attachment)) {
        await yieldIfDue();
        signal?.throwIfAborted();
        await this.#check(volume, attachment, key, found).catch(remember);
      }
      settling.push(this.#settle(volume).catch(remember));
    }
    this.#earlier = found;
    // An unreachable host must not delay the end of the term.
    await unlessAborted(Promise.all(settling), signal);
    if (failures.length > 0) throw failures[0];
  }

  async #check(volume: VolumeRecord, attachment: Attachment, listed: ConnectionKey, found: Findings) {
    const key = await this.#identify(volume, attachment, listed);
    const lapse = await findLapse(this.#ec2, volume, key);
    const identity = identityOf(attachment, key.number);
    const wasSuspended = isSuspended(attachment, key.number);
    if (lapse === undefined) {
      // An ended credential can return, through an init file or a clock that is set back. Its key does not.
      if (wasSuspended && !key.cannotResume)
        await this.#apply(volume, attachment, key, { outcome: 'resumed' });
      return;
    }
    const { outcome, cannotResume } = lapse;
    found.set(identity, outcome);
    const isNew = outcome === 'revoked' || !wasSuspended || (cannotResume && !key.cannotResume);
    if (isNew && this.#earlier.get(identity) === outcome) await this.#apply(volume, attachment, key, lapse);
  }

  /**
   * Records the unique id of the holder of a key from 0.9.0, so that the key follows a renamed user, and does
   * not pass to a new user or role with the same name.
   */
  async #identify(volume: VolumeRecord, attachment: Attachment, key: ConnectionKey): Promise<ConnectionKey> {
    const { rows } = this.#ec2;
    const { arn, id: known } = key.holder;
    const id = known ?? (await principalId(new Directory(rows), arn));
    if (known !== undefined || id === undefined) return key;
    const identified = { ...key, holder: { arn, id } };
    await this.#ifUnchanged(volume, attachment, key, (stored, current) =>
      rows.commit(volumeTable.update(stored, { ...stored.value, attachment: withKey(current, identified) })),
    );
    return identified;
  }

  #apply(volume: VolumeRecord, checked: Attachment, key: ConnectionKey, decision: Decision) {
    const { outcome, reason, cannotResume } = decision;
    const { events } = this.#ec2;
    const { number, holder, request } = key;
    return this.#ifUnchanged(volume, checked, key, (stored, current) => {
      const event = events.begin();
      const marked = cannotResume ? withKey(current, { ...key, cannotResume }) : current;
      const attachment =
        outcome === 'revoked'
          ? withKeysRevoked(current, [number])
          : withSuspension(marked, number, outcome === 'suspended', event.time);
      return events.commit(volumeTable.update(stored, { ...stored.value, attachment }), {
        ...event,
        account: volume.account,
        region: volume.region,
        name: eventNames[outcome],
        resources: [arnOf(volume)],
        additionalEventData: {
          identity: identityOf(current, number),
          holder: holder.arn,
          accessKeyId: request?.caller.accessKeyId ?? null,
          reason: reason ?? null,
        },
      });
    });
  }

  /** Runs `commit` with the volume's current row, unless the key has changed since it was checked. */
  #ifUnchanged(
    volume: VolumeRecord,
    { id }: Attachment,
    key: ConnectionKey,
    commit: (stored: Stored<VolumeRecord>, attachment: Attachment) => Promise<void>,
  ): Promise<void> {
    return retryConflicts(async () => {
      const stored = await findVolume(this.#ec2.rows, volume, volume.id);
      const current = stored?.value.attachment;
      if (stored === undefined || current?.id !== id || this.#ec2.attachments.isPaused) return;
      if (validKeys(current).some((each) => isDeepStrictEqual(each, key))) await commit(stored, current);
    });
  }

  /** Sends the volume's pending changes to the host. A job would have to wait behind the copies of images. */
  async #settle(volume: VolumeRecord): Promise<void> {
    const { rows, attachments } = this.#ec2;
    const attachment = (await findVolume(rows, volume, volume.id))?.value.attachment;
    if (attachment && hasPendingKeys(attachment) && !attachments.isPaused) await attachments.settle(volume);
  }
}
