/**
 * Checks before startup. A first start that fails them creates nothing. A later start fails if part of the data folder
 * is missing, because recreating that part would hide the loss.
 */

import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { type AddressInfo, createServer, type ListenOptions } from 'node:net';
import { dirname } from 'node:path';
import { loadSeal } from '../engine/seal/file.ts';
import { hsmsPath } from '../hsm-host/files.ts';
import { journalPath, nextSealPath, nodePath, storePath } from '../platform/files/data-files.ts';
import { DataFolderError, hasMarkerFile } from '../platform/files/data-folder.ts';
import { requireSealFolder } from '../seal/supervisor/create.ts';
import type { Settings } from '../settings/settings.ts';
import { explainListenError, listenOn } from './endpoint.ts';

/** On a first start, checks the seal and the listen address. Rejects with advice for the operator. */
export async function checkFirstStart({ data, seal, listen }: Settings): Promise<void> {
  if (hasMarkerFile(data)) return;
  if (existsSync(seal)) loadSeal(seal);
  else if (dirname(seal) !== data) requireSealFolder(seal);
  await explainListenError(
    listen,
    listenOn(listen, async (where) => void (await listenOnce(where))),
  );
}

/**
 * Throws unless a node of several can start. It never creates a seal: the database may need another one, and the only
 * copy would be lost with the node.
 */
export function checkNodeStart({ data, seal }: Settings): void {
  if (existsSync(storePath(data)) || existsSync(hsmsPath(data)))
    throw new DataFolderError(
      'foreign',
      `${data} has the data of another server, which --store would ignore: give the node an empty folder with --data`,
    );
  if (!existsSync(seal))
    throw new Error(
      `The seal ${seal} does not exist. Give every node a copy of the same seal with --seal. ` +
        'For a new database, create one: lockholm seal create FILE',
    );
  if (existsSync(nextSealPath(data)) && realpathSync(nextSealPath(data)) === realpathSync(seal))
    throw new Error(
      `The seal ${seal} would be lost with this node. Copy it to where you keep the seal, and name that copy.`,
    );
}

/** Tests that the address can be bound. Resolves with the port, which is free again. */
export function listenOnce(where: ListenOptions): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once('error', reject);
    server.listen({ ...where }, () => {
      const { port } = server.address() as AddressInfo;
      server.close(() => resolve(port));
    });
  });
}

const RESTORE =
  'or restore a backup into a new folder with `lockholm backup restore BACKUP --data NEW-FOLDER`';

/**
 * Throws DataFolderError `foreign` if the database, the journal or the node's name has been lost. A first start creates
 * them in that order, so a later one proves that the earlier ones existed.
 */
export function requireWholeFolder(data: string): void {
  const [store, journal, node] = [storePath(data), journalPath(data), nodePath(data)];
  const hasJournal = holdsEvents(journal);
  if (!existsSync(store) && (existsSync(node) || hasJournal)) throw missing(store, `Put it back, ${RESTORE}`);
  if (!existsSync(node) && hasJournal)
    throw missing(node, `Put it back: ${journal} begins with the name that it holds`);
  if (!existsSync(journal) && existsSync(node))
    throw missing(
      journal,
      `Put it back, ${RESTORE}. If it is lost for good, create an empty folder in its place: the new journal records that ` +
        'the older one is missing',
    );
}

const missing = (path: string, advice: string): DataFolderError =>
  new DataFolderError('foreign', `${path} is missing. ${advice}. Nothing was changed`);

const holdsEvents = (journal: string): boolean =>
  existsSync(journal) && readdirSync(journal).some((name) => /\.(?:blocks|log)$/.test(name));
