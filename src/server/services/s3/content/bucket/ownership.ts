/**
 * Decides whether this server may use a prefix, and whether it may delete from it.
 *
 * A copy of the server has the same rows, so its deletions could destroy objects of the original. The marker
 * in the bucket therefore has a lease, which the leader replaces hourly. Two servers choose different leases,
 * so one of them finds a lease that it does not know, and marks the prefix as disputed. Each lease is
 * committed an hour before it is written to the marker, so a failover that loses the last commits still knows
 * it.
 *
 * A copy whose original is off finds nothing, and a reboot looks the same. A clone of a running machine does
 * not even start, so no process knows that it alone has some content. All unused content is therefore kept
 * for weeks (bucket-store.ts).
 */

import { randomUUID } from '../../../../../base/crypto/random.ts';
import { BucketError } from '../../../../platform/bucket/errors.ts';
import { StoreError } from '../../../../platform/database/contract.ts';
import type { Rows, Stored } from '../../../../platform/database/rows-contract.ts';
import { defineTable, joinChanges } from '../../../../platform/database/table.ts';
import type { ContentBucket } from './content-bucket.ts';
import { DISPUTED, encodeMarker, MARKER_KEY, type Marker, notEmpty, readMarker } from './marker.ts';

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
 * One row, if the content is in a bucket. Backups leave it out, so a restored server has no claim to the
 * prefix.
 */
export const claimTable = defineTable<PrefixClaim>({
  name: 'content-claim',
  sinceSchema: 9,
  secret: 'none',
  backup: 'never',
  isDeciding: false,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: 'none',
});

/**
 * The stores that have ever had this server's content, by endpoint. `since` is in milliseconds since the
 * epoch.
 */
export const contentProviderTable = defineTable<{ readonly since: number }>({
  name: 'content-provider',
  sinceSchema: 9,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: 'none',
});

const CLAIM = 'claim';
/** This is a little less than the hour between two renewals, whose timer may be early. */
const LEASE_MS = 55 * 60_000;

/** Bypasses the cache, because the leader renews the lease without waiting for other nodes. */
export const getClaim = async (rows: Rows): Promise<Stored<PrefixClaim> | undefined> =>
  (await rows.getTogether([[claimTable, CLAIM]]))[0];

export class Ownership {
  readonly #bucket: ContentBucket;
  readonly #rows: Rows;

  constructor(bucket: ContentBucket, rows: Rows) {
    this.#bucket = bucket;
    this.#rows = rows;
  }

  /**
   * Records the claim and its provider. This MUST precede the first content that the server sends there. It
   * conflicts if another node has begun the first claim meanwhile.
   */
  async record(marker: Marker, previous: string | null, now: number): Promise<void> {
    const { url, endpoint } = this.#bucket.settings;
    const provider = await this.#rows.get(contentProviderTable, endpoint);
    const stored = await getClaim(this.#rows);
    const isOvertaken =
      stored &&
      (stored.value.previous !== null || (this.isHere(stored.value) && stored.value.owner !== marker.owner));
    if (previous === null && isOvertaken)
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

  /** Writes the first marker. If another server was faster, it withdraws the claim and rejects. */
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
   * Resolves with true if the marker is this server's. If a copy has replaced it, this marks the prefix as
   * disputed.
   */
  async verify(): Promise<boolean> {
    return (await this.#findOwn()) !== undefined;
  }

  /**
   * Like `verify`, for the leader. It also writes the marker, with the next lease if that is due at the time
   * `now`.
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
    // A copy may know both leases of the claim, so both are replaced.
    const previous = randomUUID();
    const lease = randomUUID();
    await this.#rows.commit(claimTable.update(claim, { ...claim.value, previous, lease, settled: now }));
    await client.put(MARKER_KEY, encodeMarker({ owner, lease: previous }));
  }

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
