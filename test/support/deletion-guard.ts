import { kmsService } from '../../src/kms/index.ts';
import type { Store } from '../../src/platform/database/contract.ts';
import { DeletionGuard } from '../../src/platform/database/deletion-guard.ts';
import { recount } from '../../src/platform/database/recount.ts';
import type { ApiProcessRows } from '../../src/platform/database/rows-contract.ts';
import { s3Service } from '../../src/s3/index.ts';

/** Counts the rows of KMS and S3, as the first start of a server does, and returns a guard for them. */
export async function openDeletionGuard({
  store,
  rows,
}: {
  readonly store: Store;
  readonly rows: ApiProcessRows;
}) {
  await recount({ store, rows, tables: { allTables: [...kmsService.tables, ...s3Service.tables] } });
  return new DeletionGuard({
    store,
    rows,
    freshRows: { refused: new Set() },
    log: { error: () => undefined },
  });
}
