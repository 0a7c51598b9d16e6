/**
 * Replays S3 object locks that were set after the backup, so that a restore does not remove them. Locked versions that
 * were created after the backup are not in the restored store, and are counted as lost.
 */

import { canonicalJson } from '../../core/canonical-json.ts';
import type { JsonObject } from '../../core/json.ts';
import type { Journal, JournalEntry } from '../../platform/audit/contract.ts';
import { type Body, parseBody, parseEnvelope } from '../../platform/audit/entry.ts';
import type { RowsChange } from '../../platform/database/rows-contract.ts';
import { joinChanges } from '../../platform/database/table.ts';
import { type ObjectLock, parseMode } from '../../services/s3/model/lock.ts';
import { objectArn, S3_PRINCIPAL } from '../../services/s3/model/names.ts';
import { getBucket } from '../../services/s3/model/rows.ts';
import { findVersion } from '../../services/s3/model/versions/find-version.ts';
import { tableOfRow } from '../../services/s3/model/versions/version-change.ts';
import { isObject, NULL_VERSION } from '../../services/s3/model/versions/version-rows.ts';
import { encodeServerEvent } from '../server-event.ts';
import { commitReplayed, type ReplayParts } from './replay-key.ts';

export interface ReplayedLocks {
  readonly objectLocksRepeated: number;
  readonly lockedObjectsLost: { readonly count: number; readonly first: readonly string[] };
}

interface LockedVersion {
  readonly bucket: string;
  readonly key: string;
  readonly version: string;
  /** Identifies the content of a `null` version, whose id is reused when the object is overwritten. */
  readonly generation: string | undefined;
  readonly lock: ObjectLock;
}

/** Events that can set a lock. */
const EVENTS: ReadonlySet<string> = new Set([
  'PutObject',
  'CopyObject',
  'CompleteMultipartUpload',
  'PostObject',
  'PutObjectRetention',
  'PutObjectLegalHold',
]);
/** Versions whose locks are written in one commit. */
const BATCH = 500;
/** The maximum number of lost objects that the summary lists. */
const NAMED = 100;

/** Replays the locks in the journal, starting at index `from`. The last event for each object version wins. */
export async function replayLocks(
  journal: Pick<Journal, 'read'>,
  from: number,
  parts: ReplayParts,
): Promise<ReplayedLocks> {
  const replay = new LockReplay(parts);
  for await (const entry of journal.read(from)) await replay.take(entry);
  return replay.finish();
}

class LockReplay {
  readonly #parts: ReplayParts;
  #versions = new Map<string, LockedVersion>();
  #repeated = 0;
  #lost = 0;
  readonly #firstLost: string[] = [];

  constructor(parts: ReplayParts) {
    this.#parts = parts;
  }

  async take(entry: JournalEntry): Promise<void> {
    const { source, name, errorCode, id, shared = id } = parseEnvelope(entry);
    // Other accounts have copies of some events.
    if (source !== S3_PRINCIPAL || errorCode !== undefined || shared !== id) return;
    const locked = EVENTS.has(name) ? lockedVersion(parseBody(entry)) : undefined;
    if (locked === undefined) return;
    this.#versions.set(
      JSON.stringify([locked.bucket, locked.key, locked.version, locked.generation]),
      locked,
    );
    if (this.#versions.size >= BATCH) await this.#flush();
  }

  async finish(): Promise<ReplayedLocks> {
    await this.#flush();
    return {
      objectLocksRepeated: this.#repeated,
      lockedObjectsLost: { count: this.#lost, first: this.#firstLost },
    };
  }

  async #flush(): Promise<void> {
    const put: RowsChange[] = [];
    for (const version of this.#versions.values()) {
      const row = await this.#lock(version);
      if (row !== undefined) put.push(row);
    }
    this.#versions = new Map();
    if (put.length === 0) return;
    await commitReplayed(
      this.#parts,
      encodeServerEvent(this.#parts, 'ObjectLocksRepeated', { versions: put.length }),
      joinChanges(put),
    );
    this.#repeated += put.length;
  }

  async #lock({ bucket: name, key, version, generation, lock }: LockedVersion) {
    const { rows } = this.#parts.kms;
    const bucket = await getBucket(rows, name);
    const found = bucket && (await findVersion(bucket, key, version, rows));
    if (
      found === undefined ||
      !isObject(found) ||
      (generation !== undefined && generation !== found.value.generation)
    ) {
      this.#lost += 1;
      if (this.#firstLost.length < NAMED)
        this.#firstLost.push(`${objectArn(name, key)}?versionId=${version}`);
      return undefined;
    }
    if (isSame(found.value.lock, lock)) return undefined;
    return tableOfRow(name, key, found).update(found, { ...found.value, lock });
  }
}

const isSame = (a: object | undefined, b: object): boolean =>
  a !== undefined && canonicalJson(a) === canonicalJson(b);
const isJsonObject = (value: unknown): value is JsonObject => typeof value === 'object' && value !== null;

function lockedVersion(body: Body | undefined): LockedVersion | undefined {
  const { bucketName: bucket, key } = body?.requestParameters ?? {};
  const { versionId: version, generation, objectLock } = body?.additionalEventData ?? {};
  if (typeof bucket !== 'string' || typeof key !== 'string' || typeof version !== 'string') return undefined;
  if (!isJsonObject(objectLock)) return undefined;
  const { mode, retainUntilDate, legalHold } = objectLock;
  const known = parseMode(typeof mode === 'string' ? mode : undefined);
  const lock: ObjectLock = {
    ...(known && { retention: { mode: known, until: Date.parse(String(retainUntilDate)) } }),
    ...(legalHold !== undefined && { hold: legalHold === 'ON' }),
  };
  const isReusedId = version === NULL_VERSION && typeof generation === 'string';
  return { bucket, key, version, generation: isReusedId ? generation : undefined, lock };
}
