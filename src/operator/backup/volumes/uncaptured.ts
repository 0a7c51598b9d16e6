/** A capture keeps its manifest in the data folder, which a node of several does not have. */

import type { Rows } from '../../../platform/database/rows-contract.ts';
import { listDisks } from '../../../services/ec2/index.ts';
import type { BackupSource } from '../write/source.ts';

/** Reports every volume and snapshot as not captured, so that `status`, a lone snapshot and a restore name it. */
export const noCaptures = (rows: Rows): BackupSource['captures'] => ({
  take: async () => ({
    obsolete: [],
    failed: (await listDisks(rows)).filter(({ hasContent }) => hasContent).map(({ id }) => id),
  }),
  drop: async () => undefined,
  readBlock: async () => undefined,
});
