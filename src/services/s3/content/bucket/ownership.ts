/** Decides whether this server may use a prefix, and whether it may delete from it. All of its state is in rows. */

import { randomUUID } from 'node:crypto';
import type { MaybePromise } from '../../../../core/maybe-promise.ts';
import { BucketError } from '../../../../platform/bucket/errors.ts';
import { ignoreConflict } from '../../../../platform/database/conflict.ts';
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
  /** The `siteOf` the data folder that may delete, or the site of the database that nodes share. See `#followDatabase`. */
  readonly site?: string;
}

/** One row, if the content is in a bucket. Backups leave it out, so a restored server has no claim to the prefix. */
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

/** The stores that have ever had this server's content, by endpoint. `since` is in milliseconds since the epoch. */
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

/** Bypasses the cache, because the leader renews the lease without waiting for other nodes. */
export const getClaim = async (rows: Rows): Promise<Stored<PrefixClaim> | undefined> =>
  (await rows.getTogether([[claimTable, CLAIM]]))[0];

export class Ownership {
  readonly #bucket: ContentBucket;
  readonly #rows: Rows;
  readonly #site: () => MaybePromise<string>;
  /** The last site at which this process found the claim to be valid. */
  #validAt: string | undefined;

  constructor(bucket: ContentBucket, rows: Rows, site: () => MaybePromise<string>) {
    this.#site = site;
    this.#bucket = bucket;
    this.#rows = rows;
  }

  /** Records the claim and its provider. This MUST precede the first content that the server sends there. It conflicts
   * if another node has begun the first claim meanwhile. */
  async record(marker: Marker, previous: string | null, now: number): Promise<void> {
    const { url, endpoint } = this.#bucket.settings;
    const provider = await this.#rows.get(contentProviderTable, endpoint);
    const stored = await getClaim(this.#rows);
    const isOvertaken =
      stored &&
      (stored.value.previous !== null || (this.isHere(stored.value) && stored.value.owner !== marker.owner));
    if (previous === null && isOvertaken)
      throw new StoreError('conflict', 'another node has claimed the bucket');
    const site = stored?.value.previous ? stored.value.site : await this.#site();
    const claim = {
      owner: marker.owner,
      lease: marker.lease,
      previous,
      url,
      endpoint,
      ...(site && { site }),
    };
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
   * Resolves with true if this is the data folder that claimed the prefix, and no copy has used it. If one has, it marks
   * the prefix as disputed. With `renew`, it replaces the lease, even in a copy, which stops all other folders' deletions.
   */
  async verify({ renew }: { readonly renew: boolean }): Promise<boolean> {
    const { client } = this.#bucket;
    const here = await this.#followDatabase();
    const claim = await this.#claim();
    const { owner, lease, previous, site } = claim.value;
    const found = await readMarker(client);
    if (found?.owner !== owner) return false;
    if (found.lease !== lease && found.lease !== previous) {
      // Another node of this server may have renewed the lease since the row was read.
      if ((await this.#claim()).mac !== claim.mac) return this.verify({ renew });
      if (found.lease !== DISPUTED) await client.put(MARKER_KEY, encodeMarker({ owner, lease: DISPUTED }));
      return false;
    }
    if (renew) await this.#renew(claim, found.lease);
    return site === here;
  }

  /**
   * Returns the site, and moves the claim there if the database has restarted or failed over under this process. The
   * commit fails unless the database has all that this node has seen. Nodes that start on a copy never saw the claim valid.
   */
  async #followDatabase(): Promise<string> {
    const claim = await this.#claim();
    const here = await this.#site();
    const { site } = claim.value;
    if (site === undefined || (site !== here && site !== this.#validAt)) return here;
    try {
      if (site !== here) await this.#rows.commit(claimTable.update(claim, { ...claim.value, site: here }));
      this.#validAt = here;
    } catch (error) {
      ignoreConflict(error);
      return this.#followDatabase();
    }
    return here;
  }

  /** Ends a dispute in favour of this server. Rejects with BucketError if the marker names another server. */
  async takeOver(): Promise<void> {
    const claim = await this.#claim();
    const found = await readMarker(this.#bucket.client);
    if (found !== undefined && found.owner !== claim.value.owner)
      throw new BucketError('refused', `${claim.value.url} belongs to another server.`);
    await this.#renew(claim, claim.value.lease, { site: await this.#site() });
  }

  /** The row comes first, so that the server recognises the marker after a crash at any point. */
  async #renew(
    claim: Stored<PrefixClaim>,
    previous: string,
    more: Pick<PrefixClaim, 'site'> = {},
  ): Promise<void> {
    const value = { ...claim.value, ...more, previous, lease: randomUUID() };
    await this.#rows.commit(claimTable.update(claim, value));
    await this.#bucket.client.put(MARKER_KEY, encodeMarker(value));
  }

  async #claim(): Promise<Stored<PrefixClaim>> {
    const claim = await getClaim(this.#rows);
    if (claim === undefined) throw new Error('the claim to the bucket is missing');
    return claim;
  }
}
