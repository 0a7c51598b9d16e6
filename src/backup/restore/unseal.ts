/** Gets the key that decrypts the rows and the audit log of a restore. */

import type { Row } from '@lockholm/platform/database/contract';
import { decodeState, domainRow } from '@lockholm/seal-rotation/domain-keys/state-row';
import { findRows } from '../copies/rows.ts';
import { openArchive, readStoredRecords } from '../repository/archive.ts';
import { RepositoryCipher } from '../repository/cipher.ts';
import { canDecrypt } from '../repository/encrypted-records.ts';
import { historyOf } from '../repository/histories.ts';
import { needsOtherSeal, rowOfRecord } from '../repository/recovery-point.ts';
import type { Repository } from '../repository/repository.ts';
import type { RestoreOptions } from './options.ts';
import type { RestorePlan } from './plan.ts';

/**
 * Has `openSeal` check the seal against the plan's recovery point, and returns the repository with that
 * seal's cipher. Rejects with BackupError `seal` if the point is encrypted with another key.
 */
export async function unsealRepository(
  repository: Repository,
  plan: RestorePlan,
  openSeal: RestoreOptions['openSeal'],
): Promise<Repository> {
  const { seal: generation = 1, time, records } = plan.target.summary;
  const row = openSeal && (await findDomainRow(repository, plan));
  const key = await openSeal?.({
    generation,
    time,
    domainState: row === undefined ? new Uint8Array() : decodeState(row).blob,
    isEncrypted: records.keyId !== undefined,
  });
  const unsealed = key ? { ...repository, cipher: new RepositoryCipher(key) } : repository;
  if (!canDecrypt(unsealed, records.keyId)) throw needsOtherSeal(plan.target);
  return unsealed;
}

/** Returns the last intact row of the domain state up to the plan's recovery point. It is not encrypted. */
async function findDomainRow(
  repository: Repository,
  { snapshot, changes }: RestorePlan,
): Promise<Row | undefined> {
  for (const { name } of [snapshot, ...changes].reverse())
    for await (const [head, body] of readStoredRecords(repository, await openArchive(repository, name))) {
      const row = head[0] === 'row' ? rowOfRecord(head, body) : undefined;
      if (row?.table === domainRow.table && row.id === domainRow.id && !row.isDamaged) return row;
    }
  // The row was damaged on the server, so the restore takes it from an earlier archive (target-rows.ts).
  return (await findRows(historyOf(repository, snapshot.summary), [domainRow], () => true))[0];
}
