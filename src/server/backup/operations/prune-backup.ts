import { isoTime, structure, text } from '../../../base/aws/operator-shapes.ts';
import { messageOf, validationError } from '../../../base/errors.ts';
import { operatorOperation } from '../../platform/service/operator/operation.ts';
import type { BackupParts } from '../status.ts';

/** Takes a snapshot, and removes everything before it from the repository. */
export const pruneBackup = ({ continuous, suspension }: BackupParts) =>
  operatorOperation({
    name: 'PruneBackup',
    input: structure({}),
    output: structure({ OldestPoint: text }),
    readOnly: false,
    approval: {
      describe: () => ({
        effects: [
          'Take a snapshot, and erase all earlier backup points. Deleted keys and objects can then not be restored.',
        ],
        accounts: 'all',
        boundTo: [],
      }),
    },
    audit: [],
    async run(_, call) {
      if (continuous === undefined || suspension.isDrill())
        throw validationError('This server writes to no repository.');
      if (call.approved !== undefined) await call.commit({});
      const oldest = await continuous.prune().catch((error: unknown) => {
        throw validationError(`The repository was not pruned: ${messageOf(error)}`);
      });
      return { OldestPoint: isoTime(oldest) };
    },
  });
