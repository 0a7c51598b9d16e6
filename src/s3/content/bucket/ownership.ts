/**
 * Decides whether this server may use a prefix of the external content bucket, and whether it may delete from
 * it.
 *
 * A clone of the server, such as a copied VM, has the same database, so its deletions could destroy objects
 * of the original. To detect a clone, the marker in the bucket (marker.ts) contains a random value, the
 * lease, which the leader replaces hourly. Two servers choose different leases, so one of them finds an
 * unknown lease and marks the prefix as disputed, which stops all deletions. Each lease is committed to the
 * database an hour before it is written to the marker, so it is still recognised after a failover that loses
 * the last commits.
 *
 * Detection is not immediate. If the original is switched off, the start of a clone looks like a reboot. A
 * clone of a running machine does not even go through startup. No process can therefore be sure that it is
 * the only user of some content, and all unused content is kept for weeks (bucket-store.ts).
 */

import { randomUUID } from '@lockholm/base/crypto/random';
import { BucketError } from '@lockholm/platform/bucket/errors';
import { StoreError } from '@lockholm/platform/database/contract';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import { defineTable, joinChanges } from '@lockholm/platform/database/table';
import type { ContentBucket } from './content-bucket.ts';
import { DISPUTED, encodeMarker, MARKER_KEY, type Marker, notEmpty, readMarker } from './marker.ts';

/** The database's record of the prefix that this server owns. */
export interface PrefixClaim extends Marker {
  readonly url: string;
  readonly endpoint: string;
  /** The lease that the marker has until `lease` is written to it. Null if there was no marker yet. */
  readonly previous: string | null;
  /** When `lease` was chosen, in milliseconds since the epoch. */
  readonly renewed?: number;
  /** When the last dispute ended, in milliseconds since the epoch. */
  readonly settled?: number;
}

/**
 * This server's claim: one row, if object content is stored in an external bucket. It is not backed up, so a
 * restored server has no claim.
 */
export const claimTable = defineTable<PrefixClaim>({
  name: 'content-claim',
  sinceSchema: 16,
  secret: 'none',
  backup: 'never',
  isDeciding: false,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: 'none',
});

/**
 * The endpoints of all external storage services that have ever held this server's content. `since` is in
 * milliseconds since the epoch.
 */
export const contentProviderTable = defineTable<{ readonly since: number }>({
  name: 'content-provider',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: 'none',
});

/** The id of the only row in `claimTable`. */
const CLAIM = 'claim';
/**
 * The minimum time between two leases. It is a little under an hour, because the hourly timer may fire early.
 */
const LEASE_MS = 55 * 60_000;

/**
 * Reads the claim. It bypasses the cache, because the leader renews the lease without waiting for other
 * nodes.
 */
export const getClaim = async (rows: Rows): Promise<Stored<PrefixClaim> | undefined> =>
  (await rows.getTogether([[claimTable, CLAIM]]))[0];

/**
 * Keeps the claim in the database and the marker in the bucket consistent, and detects clones of this server.
 */
export class Ownership {
  readonly #bucket: ContentBucket;
  readonly #rows: Rows;

  constructor(bucket: ContentBucket, rows: Rows) {
    this.#bucket = bucket;
    this.#rows = rows;
  }

  /**
   * Records the claim and the store's endpoint. This MUST be done before any content is sent to the store.
   * Rejects with a conflict if another node has started the first claim in the meantime.
   */
  async record(marker: Marker, previous: string | null, now: number): Promise<void> {
    const { url, endpoint } = this.#bucket.settings;
    const provider = await this.#rows.get(contentProviderTable, endpoint);
    const stored = await getClaim(this.#rows);
    const isSuperseded =
      stored &&
      (stored.value.previous !== null || (this.isHere(stored.value) && stored.value.owner !== marker.owner));
    if (previous === null && isSuperseded)
      throw new StoreError('conflict', 'another node has claimed the bucket');
    const claim = { ...stored?.value, owner: marker.owner, lease: marker.lease, previous, url, endpoint };
    await this.#rows.commit(
      joinChanges(
        claimTable.upsert(CLAIM, stored, claim),
        provider ? {} : contentProviderTable.insert(endpoint, { since: now }),
      ),
    );
  }

  /** Whether a claim is for the prefix that the settings name. */
  isHere({ url, endpoint }: PrefixClaim): boolean {
    return url === this.#bucket.settings.url && endpoint === this.#bucket.settings.endpoint;
  }

  /** Writes the first marker. If another server has written one first, this deletes the claim and rejects. */
  async createMarker(): Promise<void> {
    const { client } = this.#bucket;
    const claim = await this.#claim();
    if (claim.value.previous !== null) return;
    await client.put(MARKER_KEY, encodeMarker(claim.value), { ifAbsent: true });
    if ((await readMarker(client))?.owner === claim.value.owner)
      return this.#rows.commit(claimTable.update(claim, { ...claim.value, previous: claim.value.lease }));
    await this.#rows.commit(claimTable.delete(claim));
    throw notEmpty(client);
  }

  /**
   * Returns whether the marker is this server's. If a clone has changed the lease, the prefix is marked as
   * disputed.
   */
  async verify(): Promise<boolean> {
    return (await this.#findOwn()) !== undefined;
  }

  /**
   * Like `verify`, but also rewrites the marker, with the next lease if a renewal is due. Only the leader
   * calls it.
   */
  async renew(now: number): Promise<boolean> {
    const own = await this.#findOwn();
    if (own === undefined) return false;
    const { claim, found } = own;
    const { lease, renewed = 0 } = claim.value;
    const isDue = Math.abs(now - renewed) >= LEASE_MS;
    await this.#bucket.client.put(MARKER_KEY, encodeMarker(isDue ? claim.value : found));
    const next = { ...claim.value, previous: lease, lease: randomUUID(), renewed: now };
    if (isDue) await this.#rows.commit(claimTable.update(claim, next));
    return true;
  }

  /** Ends a dispute in favour of this server. Rejects with BucketError if the marker names another server. */
  async takeOver(now: number): Promise<void> {
    const { client } = this.#bucket;
    const claim = await this.#claim();
    const { owner, url } = claim.value;
    const found = await readMarker(client);
    if (found !== undefined && found.owner !== owner)
      throw new BucketError('refused', `${url} belongs to another server.`);
    // A clone may have both the current and the previous lease, so replace both.
    const previous = randomUUID();
    const lease = randomUUID();
    await this.#rows.commit(claimTable.update(claim, { ...claim.value, previous, lease, settled: now }));
    await client.put(MARKER_KEY, encodeMarker({ owner, lease: previous }));
  }

  /**
   * Returns the claim and the marker if they match. If only the lease differs, it marks the prefix as
   * disputed.
   */
  async #findOwn(): Promise<{ readonly claim: Stored<PrefixClaim>; readonly found: Marker } | undefined> {
    const { client } = this.#bucket;
    const claim = await this.#claim();
    const { owner, lease, previous } = claim.value;
    const found = await readMarker(client);
    if (found?.owner !== owner) return undefined;
    if (found.lease === lease || found.lease === previous) return { claim, found };
    // Another node of this server may have changed the claim since the row was read.
    if ((await this.#claim()).mac !== claim.mac) return this.#findOwn();
    if (found.lease !== DISPUTED) await client.put(MARKER_KEY, encodeMarker({ owner, lease: DISPUTED }));
    return undefined;
  }

  async #claim(): Promise<Stored<PrefixClaim>> {
    const claim = await getClaim(this.#rows);
    if (claim === undefined) throw new Error('the claim to the bucket is missing');
    return claim;
  }
}
