/**
 * Implements `Deployment` for a node of a high-availability cluster (`--store`). A node keeps all its state
 * in the shared PostgreSQL database.
 */

import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { followJournal } from '@lockholm/audit-tree/check-rows';
import type { Gap } from '@lockholm/audit-tree/history/gaps';
import { serveAuditLogReads } from '@lockholm/audit-tree/journal-token';
import { bundlesInDatabase } from '@lockholm/audit-tree/tree/bundle-store';
import { importRestoredLog, SharedBacklog } from '@lockholm/backup/api-process';
import { journalPath, nodePath } from '@lockholm/base/files/data-files';
import type { Log } from '@lockholm/base/log';
import { PostgresJournalStore } from '@lockholm/platform/audit/journal/stores';
import { fenceCommits, Leadership } from '@lockholm/platform/database/leader';
import { endedSeal, fenceSeal } from '@lockholm/seal-rotation/fence';
import type { RotatingNode } from '@lockholm/seal-rotation/rotate-at-start';
import { lockRotation, rotationAmongNodes } from '@lockholm/seal-rotation/rotate-at-start';
import type { Settings } from '@lockholm/settings/settings';
import { SharedSettings } from '@lockholm/settings/shared';
import type { StartContext } from '@lockholm/settings/start-context';
import { passGate } from './database-gate.ts';
import type { Deployment, OpenDatabase } from './deployment.ts';
import { joinNodes } from './node-membership.ts';
import { newNodeName } from './node-name.ts';
import { connectToPostgres, isWorthWaiting, waitForDatabase, waitingFor } from './postgres.ts';

export function node(url: string, settings: Settings, log: Log): Deployment {
  return {
    // A node keeps nothing on its disk, so it must not start a host, even if the database lists HSMs or
    // volumes.
    localHsmHosts: () => [],
    requestLocalVolumeHost: () => undefined,
    awaitDatabase: (wasServing) => waitForDatabase(url, settings, wasServing, log),
    isWorthRetrying: isWorthWaiting,
    // The next API process enters recovery mode in its startup check (database-gate.ts).
    enterRecoveryMode: async () => undefined,
    open: (context) => openPostgres(url, context),
  };
}

async function openPostgres(
  url: string,
  { settings, live, log, closing }: StartContext,
): Promise<OpenDatabase> {
  const { data } = settings;
  const postgres = closing.adopt(await connectToPostgres(url, settings, log), (open) => open.close());
  // The generation identifies the seal across rotations. It is known only once the engines have loaded their
  // keys.
  let sealGeneration: number | undefined;
  // A loss of audit events that the startup check has found, and that has yet to be recorded.
  let gap: Gap | null = null;
  const rotating: RotatingNode = {
    postgres,
    waitingFor: (reason) => waitingFor(reason, settings, log),
    fenceSeal(generation) {
      sealGeneration = generation;
    },
  };
  return {
    store: postgres,
    node: newNodeName(),
    leader: new Leadership(),
    journalStore: new PostgresJournalStore(postgres),
    journalFence: () => endedSeal(sealGeneration),
    offerJournal: (journal) => serveAuditLogReads(journal, data, closing),
    openBacklog: (journalled) => new SharedBacklog(journalled),
    fenceCommits: (store) => fenceCommits(fenceSeal(store, () => sealGeneration)),
    restartNeeded: undefined,
    onFailure: (halt) => void postgres.failed.then(halt),
    lockRotation: (seal) => lockRotation(rotating, seal, closing),
    async admit(apiProcess, wasServing) {
      gap = await passGate(apiProcess, postgres, wasServing);
    },
    fenceSeal: rotating.fenceSeal,
    async importRestoredLog(apiProcess) {
      // Import the audit log from the data folder only if a restore has just written it there.
      if (!apiProcess.isRestored || !existsSync(journalPath(data))) return;
      await importRestoredLog(apiProcess, bundlesInDatabase(postgres.database));
      await rm(nodePath(data), { force: true });
      await rm(journalPath(data), { recursive: true });
    },
    followOthers(freshRows, rows, domain) {
      const report = (error: Error) =>
        log.warn('the states of rows could not be read from the audit log', { error });
      closing.defer(followJournal(freshRows, rows, report));
      domain.watchEpoch(rows);
    },
    shareSettings: (rows, ownRoots) => SharedSettings.open(live, rows, ownRoots, log),
    rotation: rotationAmongNodes(rotating),
    join: (apiProcess, backup) => joinNodes(apiProcess, { url, postgres, gap, backup }),
  };
}
