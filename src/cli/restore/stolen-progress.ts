/**
 * The progress file of `init --restore --stolen`, which replaces a compromised server. The file lets that
 * command continue after an interruption. It is written before the restored data folder gets its final name,
 * and is removed after the last step.
 *
 * It holds no secret, and only what a later run cannot determine again. The command always asks the server
 * whether it has been promoted, and whether its seal has been rotated.
 */
import { mkdir } from 'node:fs/promises';
import { readFileIfExists, replaceFileDurably } from '@lockholm/base/files/durable-file';
import { filesBeside, type Layout } from '../installation/layout.ts';

export interface Progress {
  /**
   * A random id of this restore. The attacker cannot predict it, and so cannot have put it into the recovery
   * folder.
   */
  readonly id: string;
  /** The command line that continues the restore. */
  readonly command: string;
  /**
   * The path of the recovery folder (the offline copies of the seal and the configuration), which the
   * operator has reviewed.
   */
  readonly recovery: string;
  /** The path of the restored backup, the name of its newest recovery point, and the value of `--at`. */
  readonly from: string;
  readonly newestPoint?: string | undefined;
  readonly at?: number | undefined;
  /** The name of the matching seal in the recovery folder. It is absent with a key host. */
  readonly seal?: string;
  /** The result of `findStolenSecrets`, which needs the recovery folder as it was before the restore. */
  readonly secrets: readonly string[];
  /** The number of items that the backup lacked. It is absent until the data is restored. */
  readonly losses?: number;
}

export async function saveProgress({ folder, stolenRestore }: Layout, progress: Progress): Promise<void> {
  await mkdir(folder, { recursive: true, mode: 0o755 });
  // Commands that run as the service's user read it too.
  await replaceFileDurably(stolenRestore, `${JSON.stringify(progress)}\n`, 0o644);
}

/** Returns the progress of an unfinished restore, if there is one. */
export async function readProgress({ stolenRestore }: Layout): Promise<Progress | undefined> {
  const text = await readFileIfExists(stolenRestore);
  return text === undefined ? undefined : JSON.parse(text);
}

/** Like `readProgress`, for the server with this configuration file. A staff member may have no access. */
export const findProgress = async (settingsFile: string | undefined): Promise<Progress | undefined> =>
  settingsFile ? readProgress(filesBeside(settingsFile)).catch(() => undefined) : undefined;

/**
 * Returns the lines that lead back to the unfinished restore of the server with this configuration file, or
 * undefined if there is none. They replace a command's usual next steps, which would skip the review of the
 * seal's unseal methods and the update of the recovery folder.
 */
export async function describeUnfinishedRestore(
  settingsFile: string | undefined,
): Promise<readonly string[] | undefined> {
  const progress = await findProgress(settingsFile);
  return progress && ['The restore with --stolen is not finished. Continue it:', `  ${progress.command}`];
}
