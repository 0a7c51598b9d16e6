/**
 * Reads the content of objects and files from a backup repository, for repairs. A copy is accepted only if it
 * matches the checksum in the database row that refers to it.
 */

import { createHash } from 'node:crypto';
import { Gmac } from '@lockholm/base/crypto/gcm';
import type { FileRef } from '@lockholm/platform/database/table';
import { ignoreDamage } from '../errors.ts';
import { readCopy } from '../repository/copies.ts';
import { offsetOf } from '../repository/recovery-point.ts';
import { copyName, listNumbered, type Repository } from '../repository/repository.ts';
import { salvageRecords } from '../repository/salvage.ts';

export const matchesGmac = ({ gmac }: FileRef, bytes: Buffer): boolean =>
  gmac !== undefined && new Gmac(gmac).update(bytes).digest() === gmac;

/** Returns the name of the copy of a range that was carried over from a former repository. */
export const carriedRangeName = (ref: FileRef): string => copyName(`${ref.path}@${offsetOf(ref)}`);

/**
 * Returns the bytes of each range (a part of a file), or undefined if no copy matches its checksum. Content
 * never changes, so any archive of the repository can be used, even a damaged one.
 */
export async function readRanges(
  repository: Repository,
  refs: readonly FileRef[],
): Promise<readonly (Buffer | undefined)[]> {
  const placeOf = (ref: FileRef): string => `${ref.path} ${offsetOf(ref)}`;
  const wanted = new Map(refs.map((ref) => [placeOf(ref), ref]));
  const found = new Map<string, Buffer>();
  for (const name of (await listNumbered(repository, 'ranges')).toReversed()) {
    if (wanted.size === 0) break;
    for await (const [[, path, at], body] of salvageRecords(repository, name, 'range')) {
      const ref = wanted.get(`${path} ${at}`);
      if (ref === undefined || !matchesGmac(ref, body)) continue;
      found.set(placeOf(ref), Buffer.from(body));
      wanted.delete(placeOf(ref));
      if (wanted.size === 0) break;
    }
  }
  // A small object fits in one chunk.
  for (const [place, ref] of wanted)
    await readCopy(repository, carriedRangeName(ref), (chunk) => {
      if (matchesGmac(ref, chunk)) found.set(place, chunk);
    }).catch(ignoreDamage);
  return refs.map((ref) => found.get(placeOf(ref)));
}

/**
 * Passes the copy of a whole file to `take` in chunks, and returns whether it matches the checksum in the
 * database row. An attacker who can write to the repository could forge the checksum that is stored with the
 * copy.
 */
export async function readFile(
  repository: Repository,
  { path, gmac, sha256 }: FileRef,
  take: (chunk: Buffer, at: number) => unknown,
): Promise<boolean> {
  const digest = gmac === undefined ? createHash('sha256') : new Gmac(gmac);
  const isWhole = await readCopy(repository, copyName(path), (chunk, at) => {
    digest.update(chunk);
    return take(chunk, at);
  }).then(() => true, ignoreDamage);
  return (
    isWhole === true && (digest instanceof Gmac ? digest.digest() === gmac : digest.digest('hex') === sha256)
  );
}
