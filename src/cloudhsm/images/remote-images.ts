/**
 * Backs up clusters whose HSMs run on remote machines, by fetching their images (encrypted snapshots) into
 * the server's backup repository.
 *
 * Every change on the server waits for a recovery point, so a recovery point must never wait for a machine
 * that a tenant controls. The leader therefore fetches an image in the background as soon as an HSM host
 * reports a change to users or keys, and the next recovery point includes whatever has arrived. Only
 * CreateKey in that cluster waits. After the HSMs have generated the key, the call reads their change counts,
 * and commits the key's row once a recovery point has an image with those counts. If no such image arrives,
 * the key is not created, and the cleanup job for orphaned keys removes it from the HSMs.
 *
 * An HSM counts a change before it has replicated the change, so the HSM that makes an image first waits for
 * the changes of the others. If a link is down, or that HSM runs version 0.7.0, the image can still be
 * labelled with a count that includes a key which it lacks. If the image has fewer keys than the HSMs, the
 * leader fetches another image, and CreateKey waits for it. That comparison misses the key if another key was
 * deleted meanwhile.
 */
import { hash } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import type { Clock } from '@lockholm/base/clock';
import { ServiceError } from '@lockholm/base/errors';
import { MIB } from '@lockholm/base/lru-cache';
import { SERVER_PARTY } from '@lockholm/base/scheduling/party';
import { TokenBucket } from '@lockholm/base/scheduling/token-bucket';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { BACKUP_PART_SIZE } from '@lockholm/keys/hsm-host/backup-files';
import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import { type ClusterRecord, locationOf } from '../cluster.ts';
import { newId } from '../ids.ts';
import { changesOf } from './changes.ts';
import {
  type ClusterImage,
  type ImageRepository,
  type ImageWithBytes,
  includesChanges,
  type StoredImage,
} from './image.ts';
import type { SpareImages } from './spare-images.ts';

/** The rate limit in bytes: about 1 GiB per account and day. Every image stays in the repository for days. */
const RATE_LIMIT = { burst: 128 * MIB, perSecond: 12 * 1024 };
/**
 * The minimum cost of an attempt, in bytes. Even a failed or empty attempt pays it, because it causes a
 * recovery point.
 */
const MIN_COST = 16 * 1024;
const WAIT_MS = 30_000;
const POLL_MS = 20;
const RETRY_MS = 1000;
const TOO_MANY = 'the account has sent too many images, and must wait';

const NO_REPOSITORY = 'The server has no backup: docs/operations/backup-and-restore.md';
const FAILING = "The server's backup is failing. Its operator can find the reason with: lockholm status";
const SAME_DISK = "The server's backup is on the same disk as its data.";
const NO_IMAGE =
  "The server's backup has no image of the HSMs, and gets none until one is running and unlocked.";
const NO_TARGET =
  'The machine of the HSMs sends no backup. Repeat its lockholm init there with --recovery-key FILE, or on a machine of the operator with --backup-to-server.';

interface Parts {
  readonly host: HsmHosts;
  readonly clock: Clock;
}

/** Fetches the images of remote clusters, and reports whether their keys are backed up. */
export class RemoteImages {
  /** Undefined if the server has no backup repository. */
  repository: ImageRepository | undefined;
  /** Undefined until the data folder is known. */
  spares: SpareImages | undefined;
  readonly #parts: Parts;
  /**
   * The images that no recovery point has taken yet. This and the next four fields are keyed by cluster id.
   */
  readonly #fetched = new Map<string, ImageWithBytes>();
  readonly #fetching = new Set<string>();
  readonly #failures = new Map<string, { readonly message: string; readonly at: number }>();
  /** The image that was last given to a recovery point, which the repository may not show yet. */
  readonly #taken = new Map<string, ClusterImage | undefined>();
  /** The number of keys that the HSMs had reported when the last image was requested. */
  readonly #reportedKeys = new Map<string, number>();
  /** Keyed by account. */
  readonly #rateLimits = new Map<string, TokenBucket>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Returns the newest image of a cluster in the repository, wherever its HSMs are. */
  newestOf(clusterId: string): StoredImage | undefined {
    return this.repository?.images.find((image) => image.clusterId === clusterId);
  }

  /**
   * Returns `size` bytes of a stored image from offset `at`, or undefined if it is unreadable. `party`
   * identifies the caller for fair scheduling.
   */
  async read(party: string, { copy }: StoredImage, at: number, size: number): Promise<Buffer | undefined> {
    return this.repository?.read(party, copy, at, size);
  }

  /**
   * Returns why new keys are not backed up, and what to do. Without `cluster`, the answer is about the
   * server's own KMS keys.
   */
  whyNotBackedUp(cluster?: ClusterRecord): string | undefined {
    if (this.repository === undefined) return NO_REPOSITORY;
    if (cluster?.device !== undefined) return `The keys are only in the hardware HSM ${cluster.device}.`;
    if (this.repository.isFailing && !this.repository.refusesInOutage) return FAILING;
    if (cluster?.elsewhere === undefined) return this.repository.isOnDataDisk ? SAME_DISK : undefined;
    const hosts = cluster.hsms.flatMap((hsm) => this.#parts.host.find(locationOf(cluster, hsm)) ?? []);
    if (hosts.length > 0 && hosts.every(({ backupTarget }) => backupTarget.kind === 'none')) return NO_TARGET;
    if (this.newestOf(cluster.id) === undefined && this.#sourcesOf(cluster).length === 0) return NO_IMAGE;
    const failure = this.#failures.get(cluster.id);
    return failure && `The last backup of the HSMs failed: ${failure.message}.`;
  }

  /**
   * Waits until the repository has all current users and keys of the cluster's HSMs, and returns the image
   * that has them. Returns undefined at once if the HSMs send no images. If the wait takes too long, it
   * rejects with KMSInternalException, or returns undefined if the operator accepts keys without a backup.
   */
  async awaitImage(cluster: ClusterRecord): Promise<ClusterImage | undefined> {
    const { repository } = this;
    const { host } = this.#parts;
    // A host that has just disconnected may be configured to send images, so it does not count as sending no
    // images.
    const sendsNone = cluster.hsms.every(
      (hsm) => host.find(locationOf(cluster, hsm))?.backupTarget.kind === 'none',
    );
    if (repository === undefined || cluster.elsewhere === undefined || sendsNone) return undefined;
    const began = this.#parts.clock.now();
    // Each host also reports these numbers to the leader, which then fetches an image.
    const changes = await changesOf(cluster.hsms, this.#parts, true).catch(() => undefined);
    const sources = this.#sourcesOf(cluster);
    const keys = this.#keysIn(sources);
    const isKnown = changes !== undefined && sources.length > 0;
    for (const end = performance.now() + WAIT_MS; isKnown && performance.now() < end; await delay(POLL_MS)) {
      const image = this.newestOf(cluster.id);
      const hasKeys = image !== undefined && (image.content.keys >= keys || image.created > began);
      if (hasKeys && includesChanges(image, changes)) return image;
    }
    if (!repository.refusesInOutage) return undefined;
    const reason = this.whyNotBackedUp(cluster) ?? 'Check the connection with their machine, and try again.';
    throw new ServiceError(
      'KMSInternalException',
      `No key was created, because the HSMs of ${cluster.id} could not be backed up. ${reason}`,
      'server',
    );
  }

  /**
   * Returns the image for a recovery point: a newly fetched image, else the local spare copy if it is newer
   * than `known`, else `known`. `save` must copy a new image into the repository.
   */
  async take<Saved extends ClusterImage>(
    cluster: ClusterRecord,
    known: Saved | undefined,
    save: (image: ClusterImage, bytes: Buffer) => Promise<Saved>,
  ): Promise<Saved | undefined> {
    const fetched = this.#fetched.get(cluster.id);
    const added = fetched ?? (await this.spares?.newerThan(known, cluster.id));
    const image = added === undefined ? known : await save(added.image, added.bytes);
    if (this.#fetched.get(cluster.id) === fetched) this.#fetched.delete(cluster.id);
    this.#taken.set(cluster.id, image);
    this.refresh(cluster);
    return image;
  }

  /**
   * In the background, updates the local spare copy of the cluster's image, and on the leader fetches an
   * image if the cluster has changed. Never throws.
   */
  refresh(cluster: ClusterRecord): void {
    const { id, account, state, hsms } = cluster;
    const { host } = this.#parts;
    this.#updateSpare(cluster);
    if (state !== 'ACTIVE') this.#fetched.delete(id);
    if (state !== 'ACTIVE' || this.repository === undefined || !host.isLeading || this.#fetching.has(id))
      return;
    const sources = this.#sourcesOf(cluster);
    const changes = Object.fromEntries(hsms.map((hsm) => [hsm.id, host.status(hsm.id)?.changes ?? 0]));
    const last =
      this.#fetched.get(id)?.image ?? (this.#taken.has(id) ? this.#taken.get(id) : this.newestOf(id));
    const hasSameTarget = ({ remote }: Source): boolean =>
      remote.target === last?.remote?.target && remote.recipient === last.remote.recipient;
    const keys = this.#keysIn(sources);
    const hasKeys = keys <= Math.max(last?.content.keys ?? 0, this.#reportedKeys.get(id) ?? 0);
    // Fetch a new image after the owner declares a holder of the unlock code, because the
    // custody report treats older images as not protected by the quorum of administrators.
    const isRecent = (last?.created ?? 0) >= (cluster.quorum?.holderSince ?? 0);
    const isCurrent =
      last !== undefined &&
      isRecent &&
      includesChanges(last, changes) &&
      hasKeys &&
      sources.some(hasSameTarget);
    if (isCurrent) this.#failures.delete(id);
    const now = performance.now();
    if (isCurrent || sources.length === 0 || now < (this.#failures.get(id)?.at ?? 0) + RETRY_MS) return;
    const rateLimit = this.#rateLimits.getOrInsertComputed(account, () => new TokenBucket(RATE_LIMIT));
    if (rateLimit.waitMs(now) > 0) {
      this.#failures.set(id, { message: TOO_MANY, at: now });
      return;
    }
    this.#fetching.add(id);
    void this.#fetchFromAny(id, sources, changes, rateLimit).then(() => {
      this.#fetching.delete(id);
      // A change may have been reported in the meantime.
      this.refresh(cluster);
    });
  }

  /**
   * Updates or removes the local spare copy of the cluster's image. Without a repository, a spare is kept
   * only while the HSMs cannot send an image. The spare of a running cluster would retain deleted keys, and
   * the owner of a cluster without HSMs expects no copy to remain.
   */
  #updateSpare(cluster: ClusterRecord): void {
    if (cluster.elsewhere === undefined) return;
    const { state, hsms, lost = [] } = cluster;
    const isOnlySource = hsms.length + lost.length > 0 && this.#sourcesOf(cluster).length === 0;
    const isObsolete = state !== 'ACTIVE' || (this.repository === undefined && !isOnlySource);
    const image = isObsolete ? undefined : this.newestOf(cluster.id);
    if (isObsolete || image !== undefined)
      void this.spares?.update(cluster.id, image, (each) =>
        this.read(SERVER_PARTY, each, 0, each.content.size),
      );
  }

  /** Returns the lowest number of keys that any of these HSMs has last reported. */
  #keysIn(sources: readonly Source[]): number {
    return Math.min(...sources.map(({ hsmId }) => this.#parts.host.status(hsmId)?.keys ?? 0));
  }

  /** Returns the active HSMs whose hosts are configured to send images. */
  #sourcesOf(cluster: ClusterRecord): readonly Source[] {
    const { host } = this.#parts;
    return cluster.hsms.flatMap((hsm) => {
      const { machine } = locationOf(cluster, hsm);
      const { kind = 'none', recipient } = host.find(locationOf(cluster, hsm))?.backupTarget ?? {};
      if (machine === undefined || kind === 'none' || host.state(hsm.id) !== 'active') return [];
      return [{ hsmId: hsm.id, remote: { target: kind, machine, ...(recipient && { recipient }) } }];
    });
  }

  async #fetchFromAny(
    clusterId: string,
    sources: readonly Source[],
    changes: Readonly<Record<string, number>>,
    rateLimit: TokenBucket,
  ): Promise<void> {
    const keys = this.#keysIn(sources);
    for (const { hsmId, remote } of sources) {
      const created = this.#parts.clock.now();
      try {
        const { bytes, content } = await this.#fetch(hsmId, rateLimit);
        const image = {
          clusterId,
          backupId: newId('backup'),
          created,
          content: { ...content, changes },
          remote,
        };
        this.#fetched.set(clusterId, { image, bytes });
        this.#reportedKeys.set(clusterId, keys);
        this.#failures.delete(clusterId);
        return this.repository?.wake();
      } catch (error) {
        const message = error instanceof HsmError ? error.message.slice(0, 200) : 'an internal error';
        this.#failures.set(clusterId, { message, at: performance.now() });
      } finally {
        rateLimit.spend(MIN_COST, performance.now());
      }
    }
  }

  async #fetch(hsmId: string, rateLimit: TokenBucket) {
    const { host } = this.#parts;
    const { size, keys, hostOpens, sha256: stated } = await host.call('makeImage', { hsmId });
    const sha256 = Buffer.from(stated).toString('hex');
    // The account's other clusters may have used up the rate limit while this machine took its time to
    // answer.
    if (rateLimit.waitMs(performance.now()) > 0) throw new HsmError('busy', TOO_MANY);
    rateLimit.spend(size, performance.now());
    const bytes = Buffer.alloc(size);
    for (let offset = 0; offset < size; offset += BACKUP_PART_SIZE) {
      const { part } = await host.call('readImage', { hsmId, offset });
      Buffer.from(part).copy(bytes, offset);
    }
    if (hash('sha256', bytes) !== sha256) throw new HsmError('internal', 'the image does not match its hash');
    return { bytes, content: { size, sha256, keys, hostOpens } };
  }
}

/** An HSM from which an image can be fetched. */
interface Source {
  readonly hsmId: string;
  readonly remote: NonNullable<ClusterImage['remote']>;
}
