import type { Store } from '../../src/server/platform/database/contract.ts';
import { DeletionGuard } from '../../src/server/platform/database/deletion-guard.ts';
import { recount } from '../../src/server/platform/database/recount.ts';
import type { ApiProcessRows } from '../../src/server/platform/database/rows-contract.ts';
import { kmsService } from '../../src/server/services/kms/index.ts';
import { s3Service } from '../../src/server/services/s3/index.ts';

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
