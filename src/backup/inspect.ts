/** Checks that need no server and no seal. The supervisor loads this file, so its imports must stay few. */

import { folderReader } from './repository/folder-reader.ts';
import { type RepositoryIdentity, readIdentity } from './repository/identity.ts';

export { IDENTITY_FILE } from './repository/identity.ts';
export { backupReserveOf } from './repository/reserve-size.ts';
export {
  findUnmovableEntries,
  isInRecoveryMode,
  isReplacing,
  readyPath,
  recoveringPath,
  replacedWarnings,
} from './restore/recovery-files.ts';
export { restoreCommand } from './restore/restore-command.ts';
export { restoredTimeText } from './restore/restored-time.ts';

/** Rejects with BackupError unless the folder has a repository of a known format. */
export const readFolderIdentity = (path: string): Promise<RepositoryIdentity> =>
  readIdentity(folderReader(path));
