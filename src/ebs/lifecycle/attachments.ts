/**
 * Keeps the volume host, the process that serves volumes to clients, in sync with the attachments in the
 * database. An "export" is a volume that the host currently serves.
 *
 * The database and the host cannot be changed in one transaction, and either can restart. A volume must never
 * stay reachable after the API reports it as detached. So an attachment is committed before the host exports
 * it, and is removed from its row only after its export has ended. If a call is interrupted between the two
 * steps, `settle` or `reconcile` completes it. On the leader, `reconcile` starts missing exports and ends
 * exports that have no row. A `Term` is one period in which this node is the leader.
 *
 * While the operator keeps the owner of a volume or of its KMS key suspended, the volume stays attached, but
 * has no export.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { randomBytes } from '@lockholm/base/crypto/random';
import { messageOf, ServiceError } from '@lockholm/base/errors';
import { assertDefined } from '@lockholm/base/ids';
import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';
import { exponentialBackoff } from '@lockholm/base/scheduling/retry';
import type { Term } from '@lockholm/base/scheduling/term';
import { VolumeError } from '@lockholm/keys/volume-host/errors';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import type { RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import { joinChanges, settingTable } from '@lockholm/platform/database/table';
import type { ServiceCall } from '@lockholm/platform/service/operation';
import type { Platform } from '@lockholm/platform/service/platform';
import { accountsBehind, openKey, retireGrants } from '../model/data-keys.ts';
import { writerOf } from '../model/disk-usage.ts';
import { findHost, isMarkedLost } from '../model/host-record.ts';
import {
  hasPendingKeys,
  identityOf,
  isRevoked,
  presharedKeyOf,
  validKeys,
  withKeysSettled,
} from '../model/key-holders.ts';
import {
  type Attachment,
  deviceRowId,
  deviceTable,
  GIB,
  slotTable,
  type VolumeRecord,
  volumeTable,
} from '../model/rows.ts';
import { arnOf, findVolume } from '../resources.ts';
import { type ResourceRef, scheduleFor, sourceImageOf } from './cleanup.ts';
import { findDetachMark } from './detach-marks.ts';

export const SALT_SIZE = 32;
/**
 * The most attachments per account. At 16 connections each, they use a quarter of the volume host's
 * connections.
 */
const MAX_ATTACHMENTS = 128;
const RETRY_MS = 1000;
const pauseAfter = exponentialBackoff(RETRY_MS, 60_000);

function beginDetaching(volume: Stored<VolumeRecord>): RowsChange {
  const { attachment } = volume.value;
  if (attachment === undefined) return volumeTable.expect(volume);
  return volumeTable.update(volume, { ...volume.value, attachment: { ...attachment, state: 'detaching' } });
}

/** The exports for which no row has been found yet. Maps each attachment id to the id of its volume. */
type UnclaimedExports = Map<string, string>;

/**
 * Why a volume is not served: the `host` lacks its data or cannot listen, or KMS refuses its `key`, for
 * example because the key is disabled or the grant was revoked.
 */
type FailureCause = 'host' | 'key' | 'other';

const KEY_REFUSALS = ['InvalidKMSKey.InvalidState', 'InvalidKMSKey.NotFound', 'AccessDeniedException'];

function causeOf(error: unknown): FailureCause {
  if (error instanceof VolumeError && ['not-found', 'internal'].includes(error.code)) return 'host';
  return error instanceof ServiceError && KEY_REFUSALS.includes(error.code) ? 'key' : 'other';
}

const volumeIdOfRow = (row: string): string => row.slice(row.lastIndexOf('/') + 1);

/**
 * Removes the exports of the volume with this row id from `unclaimed`, so that they are not detached. Returns
 * their attachment ids.
 */
function claimExportsOfRow(unclaimed: UnclaimedExports, row: string): readonly string[] {
  const claimed = [...unclaimed.keys()].filter(
    (attachment) => unclaimed.get(attachment) === volumeIdOfRow(row),
  );
  for (const attachment of claimed) unclaimed.delete(attachment);
  return claimed;
}

/** Starts, ends and reconciles the exports of attached volumes on the volume host. */
export class Attachments {
  readonly #platform: Platform;
  /** Why each attached volume could not be exported again, by volume id. */
  readonly #failures = new Map<string, { readonly reason: string; readonly cause: FailureCause }>();
  /** The slot that each running AttachVolume has reserved. Slots number the attachments of an account. */
  readonly #reserved = new Set<string>();
  /** The requests for exports that the host has not answered yet. */
  readonly #exporting = new Set<Promise<unknown>>();
  #isPaused = false;
  #incompleteRuns = 0;
  #timer: NodeJS.Timeout | undefined;
  #term: Term | undefined;

  constructor(platform: Platform) {
    this.#platform = platform;
  }

  /**
   * The attached volumes that could not be exported again. It omits those for which the host lacks
   * the data or cannot listen, which other problems report.
   */
  get unserved(): readonly { readonly id: string; readonly cause: FailureCause }[] {
    return [...this.#failures].flatMap(([id, { cause }]) => (cause === 'host' ? [] : { id, cause }));
  }

  /**
   * Returns a predicate for volumes that cannot be served. In a high-availability cluster only the leader
   * tracks failures, so the host is queried instead.
   */
  async findImpaired(): Promise<(volume: VolumeRecord) => boolean> {
    const { volumeHost, peers } = this.#platform;
    if (peers === undefined)
      return (volume) =>
        this.#failures.has(volume.id) || (volume.attachment !== undefined && this.#isSuspended(volume));
    const status = await volumeHost.call('status', {}).catch(() => undefined);
    const exported = new Set(status?.attachments.map(({ attachment }) => attachment));
    return ({ attachment }) =>
      status === undefined || (attachment?.state === 'attached' && !exported.has(attachment.id));
  }

  /** Starts reconciling as the leader, for this term. Returns a function that stops the reconciliation. */
  lead(term: Term): () => void {
    this.#term = term;
    void this.reconcile();
    return () => {
      this.#term = undefined;
      this.#failures.clear();
      clearTimeout(this.#timer);
    };
  }

  /**
   * Stops this node from starting exports until `resume`. Resolves when its pending export requests have
   * ended.
   */
  async pause(): Promise<void> {
    this.#isPaused = true;
    await Promise.allSettled(this.#exporting);
  }

  /**
   * Ends all exports, so that no volume changes. Every node MUST have paused. The attachments stay in the
   * rows.
   */
  async disconnect(): Promise<void> {
    const { rows, volumeHost } = this.#platform;
    // `callIf` sends the request only if this still returns true.
    const isDue = async (): Promise<boolean> => {
      await this.#term?.confirm();
      return this.#isPaused;
    };
    if ((await rows.count(deviceTable, '')) > 0) await volumeHost.callIf(isDue, 'disconnect', {});
  }

  /**
   * Ends the exports that depend on a suspended account. Returns the ids of the volumes for which the host
   * has not confirmed that within `waitMs`. The leader keeps trying to end those.
   */
  async disconnectAccount(account: string, waitMs: number): Promise<readonly string[]> {
    const { rows, volumeHost } = this.#platform;
    const unconfirmed = new Set<string>();
    for await (const { id: row, value: volume } of scanAllPastDamage(rows, volumeTable, '')) {
      const isAffected = volume
        ? volume.attachment && accountsBehind(volume).includes(account)
        : row.startsWith(account);
      if (isAffected) unconfirmed.add(volumeIdOfRow(row));
    }
    if (unconfirmed.size === 0) return [];
    const disconnect = async (): Promise<void> => {
      for (const { id, attachment } of (await volumeHost.call('status', {})).attachments)
        if (unconfirmed.has(id) && this.#platform.backup.isSuspendedByOperator(account))
          await volumeHost.call('disconnect', { attachment });
      unconfirmed.clear();
    };
    await Promise.race([disconnect().catch(() => undefined), delay(waitMs, undefined, { ref: false })]);
    return [...unconfirmed];
  }

  #isSuspended(volume: VolumeRecord): boolean {
    return accountsBehind(volume).some(this.#platform.backup.isSuspendedByOperator);
  }

  /** Whether the server is stopping or handed over, so that attachments must not change. */
  get isPaused(): boolean {
    return this.#isPaused;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    void this.reconcile();
  }

  /**
   * Reserves one of the account's attachment slots, or rejects if none is free. The caller commits a row for
   * the slot together with the attachment, and then disposes of the result. Two nodes that choose the same
   * slot conflict, so the limit holds across nodes.
   */
  async reserve(account: string): Promise<Disposable & { readonly slot: string }> {
    const { rows } = this.#platform;
    const slots = await rows.scan(slotTable, `${account}/`, { limit: MAX_ATTACHMENTS });
    const used = new Set(slots.map(({ id }) => id)).union(this.#reserved);
    const free = Array.from({ length: MAX_ATTACHMENTS }, (_, index) => `${account}/${index}`).filter(
      (slot) => !used.has(slot),
    );
    const slot = free[randomBytes(2).readUInt16BE() % free.length];
    if (slot === undefined)
      throw new ServiceError(
        'AttachmentLimitExceeded',
        `An account can have ${MAX_ATTACHMENTS} attached volumes.`,
      );
    this.#reserved.add(slot);
    return { slot, [Symbol.dispose]: () => void this.#reserved.delete(slot) };
  }

  /**
   * Exports a committed attachment, unless it is exported already. Returns its address. If `term` is given,
   * it rejects once another node is the leader.
   */
  async serve(volume: ResourceRef, attachment: Attachment, key: Uint8Array | undefined, term?: Term) {
    const { rows, volumeHost, peers } = this.#platform;
    const { id } = volume;
    const writer = await writerOf(this.#platform, volume.account);
    const secret = key ?? (await this.#secretOf(attachment));
    // Suspended keys are included, so that they can resume without the data key.
    const numbers = validKeys(attachment).map(({ number }) => number);
    using erasing = new DisposableStack();
    const holders = numbers.map((number) => ({
      identity: identityOf(attachment, number),
      psk: erasing.adopt(presharedKeyOf(secret, attachment, number), (psk) => psk.fill(0)),
    }));
    const findCurrent = async (): Promise<Attachment | undefined> => {
      await term?.confirm();
      await peers?.catchUp();
      if (await findDetachMark(rows, volume)) return undefined;
      const found = (await findVolume(rows, volume, id))?.value;
      if (found !== undefined && this.#isSuspended(found)) {
        // The suspension may have overtaken this export.
        await volumeHost.call('disconnect', { attachment: attachment.id });
        throw new VolumeError('unavailable', 'the owner of the volume or of its key is suspended');
      }
      const current = found?.attachment;
      return current?.id === attachment.id && current.state === 'attached' ? current : undefined;
    };
    const isDue = async (): Promise<boolean> => {
      const current = await findCurrent();
      if (current === undefined) return false;
      if (numbers.some((number) => isRevoked(current, number)))
        throw new VolumeError('unavailable', 'a connection key was revoked meanwhile');
      await this.#sendSuspension(current);
      return true;
    };
    // If the volume was made by copying blocks, remove the source image of that copy, so that a former
    // leader's copy job cannot refill blocks that the client has trimmed.
    if (peers !== undefined) await volumeHost.call('remove', { id: sourceImageOf(id) });
    // Check the row again, because a restarted host has no record of what has ended or is suspended.
    const address = await this.#unlessPaused(() =>
      volumeHost.callIf(isDue, 'attach', { id, attachment: attachment.id, key, holders, writer }),
    );
    if (address === undefined || !(await findCurrent())) {
      await volumeHost.call('detach', { attachment: attachment.id });
      throw new VolumeError('state', 'the attachment has ended');
    }
    this.#failures.delete(id);
    return address;
  }

  /** Returns one pre-shared key of an attachment. */
  async presharedKey(attachment: Attachment, number: number, key: Uint8Array | undefined): Promise<Buffer> {
    return presharedKeyOf(key ?? (await this.#secretOf(attachment)), attachment, number);
  }

  async #unlessPaused<T>(request: () => Promise<T>): Promise<T> {
    if (this.#isPaused) throw new VolumeError('unavailable', 'the server is stopping or handed over');
    const running = request();
    this.#exporting.add(running);
    return running.finally(() => this.#exporting.delete(running));
  }

  /**
   * Returns the secret from which an unencrypted volume's pre-shared keys are derived, in place of a data
   * key. The secret is the MAC that an engine computes for a made-up database row, so a copy of the database
   * gives no access to the live volume. No table is named `attachment-secret`, so the MAC is never stored.
   */
  async #secretOf({ id }: Attachment): Promise<Uint8Array> {
    const rows = [{ table: 'attachment-secret', id, version: 1, content: new Uint8Array() }];
    return assertDefined((await this.#platform.engine.call('authenticateRows', { rows })).macs[0], 'MAC');
  }

  /**
   * Commits a change and applies it on the volume host. If that fails or the server stops, a job completes it
   * and reports errors.
   */
  async commitAndSettle(call: ServiceCall, volume: ResourceRef, change: RowsChange): Promise<void> {
    await call.commit(joinChanges(change, scheduleFor('settle-volume', volume, call.time + RETRY_MS)));
    await this.settle(volume).catch(() => undefined);
  }

  /** Completes the growth, the changes of keys or the detachment that a volume's row records. */
  settle(name: ResourceRef): Promise<void> {
    const { rows } = this.#platform;
    return retryConflicts(async () => {
      const found = await findVolume(rows, name, name.id);
      const mark = await findDetachMark(rows, name);
      // The volume was marked for detachment while its row was damaged, so begin that detachment now.
      if (mark !== undefined) {
        await rows.commit(joinChanges(settingTable.delete(mark), found ? beginDetaching(found) : {}));
        return this.settle(name);
      }
      if (found === undefined) return;
      const { attachment } = found.value;
      if (attachment?.state === 'detaching') {
        await this.#completeDetachment(name, found, attachment);
        await this.settle(name);
      } else if (attachment !== undefined && hasPendingKeys(attachment)) {
        await this.#completeKeyChanges(found, attachment);
        await this.settle(name);
      } else {
        await this.#completeGrowth(found);
      }
    });
  }

  /** Ends the export and retires its grants. Then removes the attachment, and frees its device and slot. */
  async #completeDetachment(
    name: ResourceRef,
    volume: Stored<VolumeRecord>,
    attachment: Attachment,
  ): Promise<void> {
    const { rows, volumeHost } = this.#platform;
    // A host that was marked as lost cannot confirm this, and its replacement never had the attachment.
    if (!isMarkedLost(await findHost(rows))) await volumeHost.call('detach', { attachment: attachment.id });
    await retireGrants(this.#platform, attachment.grants);
    const device = await rows.get(deviceTable, deviceRowId(name, attachment));
    const slot = await rows.get(slotTable, attachment.slot);
    const { attachment: _, ...detached } = volume.value;
    await rows.commit(
      joinChanges(
        volumeTable.update(volume, detached),
        device ? deviceTable.delete(device) : {},
        slot ? slotTable.delete(slot) : {},
      ),
    );
    this.#failures.delete(detached.id);
  }

  /** Revokes and suspends connection keys on the host, and then records that no change is pending. */
  async #completeKeyChanges(volume: Stored<VolumeRecord>, attachment: Attachment): Promise<void> {
    const { rows, volumeHost } = this.#platform;
    for (const number of attachment.revoking ?? [])
      await volumeHost.call('revoke', { identity: identityOf(attachment, number) });
    await this.#sendSuspension(attachment);
    await rows.commit(
      volumeTable.update(volume, { ...volume.value, attachment: withKeysSettled(attachment) }),
    );
  }

  async #sendSuspension(attachment: Attachment): Promise<void> {
    if (attachment.suspension === undefined) return;
    const { numbers, version } = attachment.suspension;
    const identities = numbers.map((number) => identityOf(attachment, number));
    await this.#platform.volumeHost.call('suspend', { attachment: attachment.id, version, identities });
  }

  /** If a modification is pending, grows the volume on the host and then records the modification's end. */
  async #completeGrowth(volume: Stored<VolumeRecord>): Promise<void> {
    const { rows, volumeHost, clock } = this.#platform;
    const { id, size, state, modification } = volume.value;
    if (!modification || modification.ended !== undefined || state !== 'ready') return;
    await volumeHost.call('grow', { id, size: size * GIB });
    const completed = { ...modification, ended: clock.now() };
    await rows.commit(volumeTable.update(volume, { ...volume.value, modification: completed }));
  }

  /**
   * Starts the exports that the host lacks, and ends those that have no row. Retries until all attachments
   * are exported. Does nothing unless this node is the leader.
   */
  readonly reconcile: () => Promise<void> = coalesceRuns(async () => {
    clearTimeout(this.#timer);
    const term = this.#term;
    if (term === undefined || this.#isPaused) return;
    const isComplete = await term
      .run(() => this.#compare(term))
      .catch((error: unknown) => {
        if (!term.signal.aborted) this.#platform.log.warn('attached volumes could not be checked', { error });
        return false;
      });
    this.#incompleteRuns = isComplete ? 0 : this.#incompleteRuns + 1;
    if (!isComplete) this.#timer = setTimeout(this.reconcile, pauseAfter(this.#incompleteRuns)).unref();
  });

  /** Makes the host's exports match the attachments. Returns whether all attachments are exported. */
  async #compare(term: Term): Promise<boolean> {
    const { rows, volumeHost, peers } = this.#platform;
    if (volumeHost.state === 'unused' && (await rows.count(deviceTable, '')) === 0) return true;
    // The host is asked before the rows are read, so that a concurrent AttachVolume does not look like a
    // stale export.
    const { attachments: exported } = await volumeHost.call('status', {});
    const unclaimed: UnclaimedExports = new Map(exported.map(({ attachment, id }) => [attachment, id]));
    await peers?.catchUp();
    const attempted = new Set<string>();
    for await (const { id: row, value: volume } of scanAllPastDamage(rows, volumeTable, '')) {
      if (await this.#disconnectIfSuspended(row, volume, unclaimed)) continue;
      // A volume whose row is damaged keeps an existing export, but is not exported again.
      if (volume === undefined) claimExportsOfRow(unclaimed, row);
      if (volume?.attachment?.state !== 'attached') continue;
      const isExported = unclaimed.delete(volume.attachment.id);
      // Export unencrypted volumes again: a seal rotation changes their pre-shared keys, and the host keeps
      // running through it.
      if (isExported && volume.dataKey !== undefined) continue;
      attempted.add(volume.id);
      await this.#reattach(volume, volume.attachment, term);
    }
    for (const attachment of unclaimed.keys()) await volumeHost.call('detach', { attachment });
    for (const id of this.#failures.keys()) if (!attempted.has(id)) this.#failures.delete(id);
    return this.#failures.size === 0;
  }

  /**
   * Ends a volume's exports, and returns true, if it is suspended. `volume` is undefined for a damaged row.
   */
  async #disconnectIfSuspended(
    row: string,
    volume: VolumeRecord | undefined,
    unclaimed: UnclaimedExports,
  ): Promise<boolean> {
    const { backup, volumeHost } = this.#platform;
    const accounts = volume ? accountsBehind(volume) : row.split('/', 1);
    if (!accounts.some(backup.isSuspendedByOperator)) return false;
    for (const attachment of claimExportsOfRow(unclaimed, row))
      await volumeHost.call('disconnect', { attachment });
    return true;
  }

  async #reattach(volume: VolumeRecord, attachment: Attachment, term: Term): Promise<void> {
    const { backup, log } = this.#platform;
    try {
      if (backup.isSuspended(volume.account)) throw new Error('The account is suspended.');
      if (volume.state !== 'ready') throw new Error('The volume has no content.');
      using key = await openKey(this.#platform, volume.dataKey, arnOf(volume));
      await this.serve(volume, attachment, key.bytes, term);
    } catch (error) {
      const reason = messageOf(error);
      if (this.#failures.get(volume.id)?.reason !== reason)
        log.warn('an attached volume cannot be served', { volume: arnOf(volume), reason });
      this.#failures.set(volume.id, { reason, cause: causeOf(error) });
    }
  }
}
