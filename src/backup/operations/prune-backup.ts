import { flag, isoTime, structure, text } from '@lockholm/base/aws/operator-shapes';
import { messageOf, validationError } from '@lockholm/base/errors';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { isRefusedWrite } from '../repository/reserve.ts';
import type { BackupParts } from '../status.ts';

/** Takes a snapshot, and removes everything before it from the repository. */
export const pruneBackup = ({ continuous, suspension }: BackupParts) =>
  operatorOperation({
    name: 'PruneBackup',
    input: structure({ AllowIncomplete: flag }, ['AllowIncomplete']),
    output: structure({ OldestPoint: text }),
    readOnly: false,
    approval: {
      describe: ({ AllowIncomplete }) => ({
        effects: [
          'Take a snapshot, and erase all earlier backup points. Deleted keys and objects can then not be restored.',
          ...(AllowIncomplete ? ['Do so even if the snapshot lacks content that earlier points have.'] : []),
        ],
        accounts: 'all',
        boundTo: [],
      }),
    },
    audit: [],
    async run({ AllowIncomplete }, call) {
      if (continuous === undefined || !suspension.serverAllows('production'))
        throw validationError('This server writes to no repository.');
      // The empty commit marks the multi-party approval as used.
      if (call.approved !== undefined) await call.commit({});
      const oldest = await continuous.prune(AllowIncomplete).catch((error: unknown) => {
        const advice = isRefusedWrite(error)
          ? '. If it is full, it needs space for one more snapshot: add some, or change to a new repository'
          : '';
        throw validationError(`The repository was not pruned: ${messageOf(error)}${advice}`);
      });
      return { OldestPoint: isoTime(oldest) };
    },
  });
