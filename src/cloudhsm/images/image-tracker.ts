/**
 * Tracks the images (encrypted backups) of clusters in the server's backup repository, and fetches those of
 * clusters on remote machines.
 *
 * Every change on the server waits for a recovery point, so a recovery point must never wait for a machine
 * that a tenant controls. The leader therefore fetches an image in the background as soon as an HSM host
 * reports a change to users or keys, and the next recovery point includes whatever has arrived.
 *
 * CreateKey waits, wherever the HSMs run. After the HSMs have generated the key, the call commits the key's
 * row only once a recovery point has an image that lists the key's handle. If no such image arrives, the key
 * is not created, and the cleanup job for orphaned keys removes it from the HSMs.
 */
import { hash } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import type { Clock } from '@lockholm/base/clock';
import { ServiceError } from '@lockholm/base/errors';
import { MIB } from '@lockholm/base/lru-cache';
import { SERVER_PARTY } from '@lockholm/base/scheduling/party';
import { TokenBucket } from '@lockholm/base/scheduling/token-bucket';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import type { KeyList } from '@lockholm/keys/hsm/protocol/key-list';
import { BACKUP_PART_SIZE } from '@lockholm/keys/hsm-host/backup-files';
import { withinDeadline } from '../key-lists/compare.ts';
import { ownerOf } from '../key-lists/stored-lists.ts';
import { describeMade } from '../model/backup.ts';
import { type ClusterRecord, isReverted, locationOf } from '../model/cluster.ts';
import { newId } from '../model/ids.ts';
import { type ChangeCounts, changesOf, reportedChanges } from './change-counts.ts';
import type { ClusterImage, ImageRepository, ImageWithBytes, StoredImage } from './image.ts';
import { type ImageParts, planNextImage } from './next-image.ts';
import { revertedAdvice } from './reverts.ts';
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
const LEFT_BEHIND =
  "The HSMs' last backup is in a former repository of the server, or needs its earlier seal. The operator can carry it over with the command that lockholm status prints.";
const NO_TARGET =
  'The machine of the HSMs sends no backup. Repeat its lockholm init there with --recovery-key FILE, or on a machine of the operator with --backup-to-server.';

interface Parts extends ImageParts {
  readonly clock: Clock;
}

/** A new image, with its key list. */
interface FetchedImage extends ImageWithBytes {
  readonly list: KeyList;
}

/** Fetches the images of remote clusters, and reports whether the keys of any cluster are backed up. */
export class Images {
  /** Undefined if the server has no backup repository. */
  repository: ImageRepository | undefined;
  /** Undefined until the data folder is known. */
  spares: SpareImages | undefined;
  readonly #parts: Parts;
  /**
   * The images that no recovery point has taken yet. This and the next four fields are keyed by cluster id.
   */
  readonly #fetched = new Map<string, FetchedImage>();
  /** The clusters that are being compared or fetched, each with its row if it must be compared again. */
  readonly #updating = new Map<string, ClusterRecord | undefined>();
  readonly #failures = new Map<string, { readonly message: string; readonly at: number }>();
  /** The image that was last given to a recovery point, which the repository may not show yet. */
  readonly #taken = new Map<string, ClusterImage | undefined>();
  /** The id of the key list of the image that the repository had at the last recovery point. */
  readonly #publishedLists = new Map<string, string | undefined>();
  /** Keyed by account. */
  readonly #rateLimits = new Map<string, TokenBucket>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Whether the server has a repository whose images are not known, because it has not been read. */
  get isUnread(): boolean {
    return this.repository !== undefined && this.repository.images === undefined;
  }

  /**
   * Forgets the images of this node's earlier term as the leader. Another leader may have stored newer ones
   * since, which must not be replaced.
   */
  beginTerm(): void {
    this.#fetched.clear();
    this.#taken.clear();
    this.#publishedLists.clear();
  }

  /** Returns the newest image of a cluster in the repository, wherever its HSMs are. */
  newestOf(clusterId: string): StoredImage | undefined {
    return this.repository?.images?.find((image) => image.clusterId === clusterId);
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
    if (cluster !== undefined && this.newestOf(cluster.id)?.isLeftBehind) return LEFT_BEHIND;
    if (cluster !== undefined && isReverted(cluster)) return revertedAdvice(cluster);
    if (cluster?.device !== undefined) return `The keys are only in the hardware HSM ${cluster.device}.`;
    if (this.repository.isFailing && !this.repository.refusesInOutage) return FAILING;
    if (cluster?.elsewhere === undefined) return this.repository.isOnDataDisk ? SAME_DISK : undefined;
    const hosts = cluster.hsms.flatMap((hsm) => this.#parts.host.find(locationOf(cluster, hsm)) ?? []);
    if (hosts.length > 0 && hosts.every(({ backupTarget }) => backupTarget.kind === 'none')) return NO_TARGET;
    if (this.newestOf(cluster.id) === undefined && this.#sourcesOf(cluster).length === 0) return NO_IMAGE;
    return this.#failures.get(cluster.id)?.message;
  }

  /**
   * Waits until the repository has an image of the cluster with this key. It returns at once if the HSMs send
   * no images. If the wait takes too long, it rejects with KMSInternalException, unless the operator accepts
   * keys without a backup.
   */
  async awaitKey(cluster: ClusterRecord, handle: string): Promise<void> {
    const { repository } = this;
    const { host } = this.#parts;
    // A host that has just disconnected may be configured to send images, so it does not count as sending no
    // images.
    const sendsNone = cluster.hsms.every(
      (hsm) => host.find(locationOf(cluster, hsm))?.backupTarget.kind === 'none',
    );
    if (repository === undefined || (cluster.elsewhere !== undefined && sendsNone)) return;
    const canArrive = repository.refusesInOutage ? await repository.probe() : !repository.isFailing;
    if ((canArrive && (await this.#pollForKey(cluster, handle))) || !repository.refusesInOutage) return;
    const reason = repository.isFailing
      ? FAILING
      : (this.#failures.get(cluster.id)?.message ?? 'Check that the HSMs are running, and try again.');
    throw new ServiceError(
      'KMSInternalException',
      `No key was created, because the HSMs of ${cluster.id} could not be backed up. ${reason}`,
      'server',
    );
  }

  /** Requests an image every second, and returns whether one with the key has arrived in time. */
  async #pollForKey(cluster: ClusterRecord, handle: string): Promise<boolean> {
    const { host, lists } = this.#parts;
    const end = performance.now() + WAIT_MS;
    let list: KeyList | undefined;
    for (let requested = -Infinity; performance.now() < end; await delay(POLL_MS)) {
      const content = this.newestOf(cluster.id)?.content;
      if (list === undefined || list.id !== content?.keyList)
        list = await lists.read(ownerOf(cluster), content);
      if (list?.handles.has(handle)) return true;
      if (performance.now() < requested + RETRY_MS) continue;
      requested = performance.now();
      // A remote host reports its changes to the leader too, which then fetches an image.
      if (cluster.elsewhere === undefined) this.repository?.wake();
      else await withinDeadline(changesOf(cluster.hsms, host));
    }
    return false;
  }

  /**
   * Returns the image of a remote cluster for a recovery point: a newly fetched image, else the spare copy if
   * it is newer than `known`, else `known`. `save` must copy a new image into the repository.
   */
  async take<Saved extends ClusterImage>(
    cluster: ClusterRecord,
    known: Saved | undefined,
    save: (image: ClusterImage, bytes: Buffer) => Promise<Saved>,
  ): Promise<Saved | undefined> {
    const fetched = this.#fetched.get(cluster.id);
    const added = fetched ?? (await this.spares?.newerThan(known, cluster.id));
    const image = added === undefined ? known : await save(added.image, added.bytes);
    await this.recordList(cluster, known, fetched?.list);
    if (this.#fetched.get(cluster.id) === fetched) this.#fetched.delete(cluster.id);
    this.#taken.set(cluster.id, image);
    this.refresh(cluster);
    return image;
  }

  /**
   * Stores the key list of the image for a recovery point, and removes the list of an image that `published`
   * has replaced. This never rejects, because a full disk must not stop the backup. An image whose list is
   * not stored counts as not checked, until a later call stores the list.
   */
  async recordList(
    cluster: ClusterRecord,
    published: ClusterImage | undefined,
    list?: KeyList,
  ): Promise<void> {
    const { lists, clock } = this.#parts;
    const replaced = this.#publishedLists.get(cluster.id);
    const kept = published?.content.keyList;
    this.#publishedLists.set(cluster.id, kept);
    const isUnused =
      replaced !== undefined && kept !== undefined && replaced !== kept && replaced !== list?.id;
    await Promise.allSettled([
      list && lists.add(ownerOf(cluster), list, 'image', clock.now()),
      isUnused && lists.removeOfImage(ownerOf(cluster), replaced),
    ]);
  }

  /**
   * In the background, updates the spare copy of the cluster's image, and on the leader fetches an image of a
   * remote cluster that has changed. Never throws.
   */
  refresh(cluster: ClusterRecord): void {
    const { id, state, elsewhere } = cluster;
    this.#updateSpare(cluster);
    if (state !== 'ACTIVE') this.#fetched.delete(id);
    if (state !== 'ACTIVE' || elsewhere === undefined) return;
    if (this.repository === undefined || !this.#parts.host.isLeading) return;
    if (this.#updating.has(id)) return void this.#updating.set(id, cluster);
    if (performance.now() < (this.#failures.get(id)?.at ?? -Infinity) + RETRY_MS) return;
    this.#updating.set(id, undefined);
    void this.#update(cluster)
      .catch((error: unknown) => this.#fail(id, failureText(error)))
      .then(() => {
        const changed = this.#updating.get(id);
        this.#updating.delete(id);
        if (changed !== undefined) this.refresh(changed);
      });
  }

  /** Fetches an image, if the last one is out of date and may be replaced. */
  async #update(cluster: ClusterRecord): Promise<void> {
    const { id, account, hsms, quorum } = cluster;
    const sources = this.#sourcesOf(cluster);
    // An unread repository may have an image that must not be replaced.
    if (sources.length === 0 || this.isUnread) return;
    const changes = reportedChanges(hsms, this.#parts.host);
    const saved = this.#taken.has(id) ? this.#taken.get(id) : this.newestOf(id);
    const previous = this.#fetched.get(id)?.image ?? saved;
    const hasSameTarget = ({ remote }: Source): boolean =>
      remote.target === previous?.remote?.target && remote.recipient === previous.remote.recipient;
    // Fetch a new image after the owner declares a holder of the unlock code, because the custody report
    // treats older images as not protected by the quorum of administrators.
    const renew = (previous?.created ?? 0) < (quorum?.holderSince ?? 0) || !sources.some(hasSameTarget);
    const request = { cluster, previous, sources: sources.map(({ hsmId }) => hsmId), changes, renew };
    const next = await planNextImage(request, this.#parts);
    if (next.refusal !== undefined) return this.#fail(id, next.refusal);
    if (next.sources.length === 0) {
      this.#failures.delete(id);
      const published = this.newestOf(id);
      if (published?.backupId === previous?.backupId) await this.recordList(cluster, published, next.list);
      return;
    }
    const rateLimit = this.#rateLimits.getOrInsertComputed(account, () => new TokenBucket(RATE_LIMIT));
    if (rateLimit.waitMs(performance.now()) > 0) throw new HsmError('busy', TOO_MANY);
    const allowed = sources.filter(({ hsmId }) => next.sources.includes(hsmId));
    await this.#fetchFromAny(id, allowed, changes, rateLimit);
  }

  #fail(clusterId: string, message: string): void {
    this.#failures.set(clusterId, { message, at: performance.now() });
  }

  /**
   * Updates or removes the local spare copy of the cluster's image. Without a repository, a spare is kept
   * only while the HSMs cannot send an image. The spare of a running cluster would retain deleted keys, and
   * the owner of a cluster without HSMs expects no copy to remain.
   */
  #updateSpare(cluster: ClusterRecord): void {
    const { state, hsms, lost = [], elsewhere } = cluster;
    const canMakeImage =
      elsewhere === undefined
        ? hsms.some(({ id }) => this.#parts.host.state(id) === 'active')
        : this.#sourcesOf(cluster).length > 0;
    const isOnlySource = hsms.length + lost.length > 0 && !canMakeImage;
    const isObsolete = state !== 'ACTIVE' || (this.repository === undefined && !isOnlySource);
    const image = isObsolete ? undefined : this.newestOf(cluster.id);
    if (isObsolete || (image !== undefined && !image.isLeftBehind))
      void this.spares?.update(cluster.id, image, (each) =>
        this.read(SERVER_PARTY, each, 0, each.content.size),
      );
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
    changes: ChangeCounts,
    rateLimit: TokenBucket,
  ): Promise<void> {
    for (const { hsmId, remote } of sources) {
      const created = this.#parts.clock.now();
      try {
        const { bytes, content, list } = await this.#fetch(hsmId, rateLimit);
        const image = {
          clusterId,
          backupId: newId('backup'),
          created,
          content: { ...content, changes },
          remote,
        };
        this.#fetched.set(clusterId, { image, bytes, list });
        this.#failures.delete(clusterId);
        return this.repository?.wake();
      } catch (error) {
        this.#fail(clusterId, failureText(error));
      } finally {
        rateLimit.spend(MIN_COST, performance.now());
      }
    }
  }

  async #fetch(hsmId: string, rateLimit: TokenBucket) {
    const { host } = this.#parts;
    const { content, list } = describeMade(await host.call('makeImageWithKeys', { hsmId }));
    const { size, sha256 } = content;
    // The account's other clusters may have used up the rate limit while this machine took its time to
    // answer.
    if (rateLimit.waitMs(performance.now()) > 0) throw new HsmError('busy', TOO_MANY);
    // The list is stored too, and in base64 it grows by a third.
    rateLimit.spend(size + (4 / 3) * list.bytes.length, performance.now());
    const bytes = Buffer.alloc(size);
    for (let offset = 0; offset < size; offset += BACKUP_PART_SIZE) {
      const { part } = await host.call('readImage', { hsmId, offset });
      Buffer.from(part).copy(bytes, offset);
    }
    if (hash('sha256', bytes) !== sha256) throw new HsmError('internal', 'the image does not match its hash');
    return { bytes, content, list };
  }
}

/** An HSM from which an image can be fetched. */
interface Source {
  readonly hsmId: string;
  readonly remote: NonNullable<ClusterImage['remote']>;
}

const failureText = (error: unknown): string =>
  `The last backup of the HSMs failed: ${error instanceof HsmError ? error.message.slice(0, 200) : 'an internal error'}.`;
