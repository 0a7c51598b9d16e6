/**
 * The file that lets `init --restore --stolen` continue after an interruption. It is written before the
 * restored data gets its name, and removed after the last step. It holds only what a later run cannot find
 * out again. Whether the server is promoted, or its seal rotated, is always asked of the server.
 */
import { mkdir } from 'node:fs/promises';
import { readFileIfExists, replaceFileDurably } from '../../../base/files/durable-file.ts';
import type { Layout } from '../layout.ts';
import type { RestoreDraft } from '../restore-plan.ts';
import { namesIn } from '../service.ts';
import { PRIVATE } from '../steps.ts';

export interface Progress {
  /** Random, so that the attacker cannot have put it into the recovery folder. */
  readonly id: string;
  /** The path of the restored backup. */
  readonly from: string;
  /** The name of the matching seal in the recovery folder. It is absent with a key host. */
  readonly seal?: string;
  /** The result of `findStolenSecrets`, which needs the recovery folder as it was before the restore. */
  readonly secrets: readonly string[];
}

export async function saveProgress({ folder, stolenRestore }: Layout, progress: Progress): Promise<void> {
  await mkdir(folder, { recursive: true, mode: 0o755 });
  await replaceFileDurably(stolenRestore, `${JSON.stringify(progress)}\n`, PRIVATE);
}

/** Returns the progress of an earlier run that has restored the same backup, if there is one. */
export async function findProgress({ layout, settings, copy }: RestoreDraft): Promise<Progress | undefined> {
  const text = await readFileIfExists(layout.stolenRestore);
  if (text === undefined || namesIn(settings.data).length === 0) return undefined;
  const progress: Progress = JSON.parse(text);
  return progress.from === copy ? progress : undefined;
}
