/** Creates and stores the node name, which identifies an API process in the audit log. */

import { mkdir } from 'node:fs/promises';
import { randomUUID } from '@lockholm/base/crypto/random';
import { journalPath, nodePath } from '@lockholm/base/files/data-files';
import { DataFolderError } from '@lockholm/base/files/data-folder';
import { readFileIfExists, replaceFileDurably } from '@lockholm/base/files/durable-file';

export const newNodeName = (): string => `node-${randomUUID()}`;
/** The format of a valid node name. */
const FORM = /^node-[0-9a-f-]{16,36}$/;

/**
 * Returns this node's permanent name in the audit log. The first startup creates it and stores it in the data
 * folder.
 */
export async function nodeName(data: string): Promise<string> {
  const path = nodePath(data);
  const name = (await readFileIfExists(path))?.trim();
  if (name === undefined) {
    const made = newNodeName();
    // Create the audit log's folder first. The startup checks (preflight.ts) rely on the name being the last
    // file that a new data folder gets.
    await mkdir(journalPath(data), { recursive: true, mode: 0o700 });
    await replaceFileDurably(path, `${made}\n`, 0o600);
    return made;
  }
  if (!FORM.test(name))
    throw new DataFolderError(
      'foreign',
      `${path} does not contain the name of a node: restore it from a backup`,
    );
  return name;
}
