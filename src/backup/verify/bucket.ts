/**
 * Implements `lockholm backup verify` for a repository in an S3 bucket. Without the seal, only the hashes of
 * its ciphertext can be checked.
 */

import { printable } from '@lockholm/base/text/printable';
import { BucketError } from '@lockholm/platform/bucket/errors';
import { BackupError, ignoreDamage, missingFile } from '../errors.ts';
import { openOutline } from '../repository/archive.ts';
import { bucketRepository, generationOfCopy, listKeys, type ObjectStore } from '../repository/bucket.ts';
import { matchesHash, type RepositoryCipher } from '../repository/cipher.ts';
import { IDENTITY_FILE, isIntactIdentity } from '../repository/identity.ts';
import { withProgress } from '../repository/progress.ts';
import { needsOtherSeal } from '../repository/recovery-point.ts';
import { firstRetained, listRecoveryPoints, pointName, pointNumberOf } from '../repository/repository.ts';
import { type VerifyResult, verifyRepository } from './repository.ts';

type Progress = (bytes: number) => void;

const NUMBERED = /^(?:points|snapshots|content|ranges|clusters|start|end|abandoned)\/\d{12}/;
const MAX_NAMED = 1000;

/**
 * Checks the hashes, and that no recovery point is missing. Without the seal, it cannot read the times of
 * points, or which objects they need.
 */
export async function verifyCiphertext(client: ObjectStore, progress?: Progress) {
  const keys = { list: (folder: string) => listKeys(client, folder) };
  const identity = await client.get(IDENTITY_FILE, 1024);
  if (identity === undefined && (await listRecoveryPoints(keys, 1)).length === 0)
    throw new BackupError(
      'unavailable',
      `${client.url} is not a backup repository: it has no ${IDENTITY_FILE}`,
    );
  const damage = await checkHashes(
    client,
    (key) => NUMBERED.test(key) || generationOfCopy(key) > 0,
    progress,
  );
  if (identity === undefined) damage.push(missingFile(IDENTITY_FILE).message);
  // The sixth part between quotation marks is the repository's id.
  else if (!isIntactIdentity(identity.toString(), identity.toString().split('"')[5] ?? ''))
    damage.push(`${IDENTITY_FILE} is damaged`);
  // List the recovery points before reading the start marker, the file that names the oldest retained point.
  // A server that is pruning writes the marker first, so the points that it removes do not look like gaps.
  const listed = (await listRecoveryPoints(keys, 1)).map(pointNumberOf);
  const first = await firstRetained(keys);
  const numbers = listed.filter((number) => number >= first);
  const gaps = numbers.flatMap((number, i) => {
    const expected = (numbers[i - 1] ?? first - 1) + 1;
    return number === expected ? [] : pointName(expected);
  });
  const newest = pointName(numbers.at(-1) ?? first);
  if ((await client.size(newest)) === undefined) gaps.push(newest);
  return { points: numbers.length, damage: [...damage, ...gaps.map((name) => missingFile(name).message)] };
}

/**
 * Checks everything that the seal can decrypt. For the recovery points of an earlier seal, it checks only the
 * ciphertext.
 */
export async function verifyBucket(
  client: ObjectStore,
  cipher: RepositoryCipher,
  progress?: Progress,
): Promise<VerifyResult> {
  const repository = withProgress(bucketRepository(client, cipher), progress);
  const names = await listRecoveryPoints(repository, await firstRetained(repository));
  const outlineOf = (name: string) => openOutline(repository, name).catch(ignoreDamage);
  const newest = await outlineOf(names.at(-1) ?? pointName(1));
  if (newest !== undefined) throw needsOtherSeal(newest);
  // The number of the first recovery point that this seal can decrypt.
  let own = 1;
  for (const name of cipher.generation > 1 ? names : []) {
    if (((await outlineOf(name))?.summary.seal ?? Infinity) >= cipher.generation) break;
    own = pointNumberOf(name) + 1;
  }
  const verified = await verifyRepository(repository, own);
  if (own === 1) return verified;
  const isEarlier = (key: string) =>
    NUMBERED.test(key) ? pointNumberOf(key) < own : generationOfCopy(key) < cipher.generation;
  const notice = `The recovery points before ${pointName(own)} need an earlier seal, so only their ciphertext was checked.`;
  return {
    ...verified,
    damage: [...(await checkHashes(client, isEarlier, progress)), ...verified.damage],
    notices: [...verified.notices, notice],
  };
}

async function checkHashes(client: ObjectStore, isChosen: (key: string) => boolean, progress?: Progress) {
  const damage: string[] = [];
  let bytes = 0;
  for await (const { key, size } of client.list()) {
    if (!isChosen(key)) continue;
    const isWhole = await matchesHash(key, client.read(key, { end: size })).catch((error: unknown) => {
      if (!(error instanceof BucketError) || !['missing', 'damaged'].includes(error.code)) throw error;
      // A missing object is not damage, because a running server may just have pruned it.
      return error.code === 'missing';
    });
    if (!isWhole && damage.push(`${printable(key)} is damaged`) === MAX_NAMED) break;
    bytes += size;
    progress?.(bytes);
  }
  return damage;
}
