/**
 * The second stage of startup (api-process.ts): loads the domain keys, which encrypt all stored keys, into
 * the engines, and recovers the audit log. Afterwards, keys can be used and the MACs of database rows can be
 * verified. The *domain state* is the encrypted list of domain keys, and the *journal* stores the audit log.
 */

import { checkRowsAtStart } from '@lockholm/audit-tree/check-rows';
import { findDecision } from '@lockholm/audit-tree/history/history';
import { isInPlace, readPendingRestore, verifyRestored } from '@lockholm/backup/api-process';
import { backupTable } from '@lockholm/backup/state';
import { readPemFile } from '@lockholm/base/files/text-file';
import type { Log } from '@lockholm/base/log';
import { declarationTable } from '@lockholm/custody-report/sources/server';
import { openCustodians } from '@lockholm/operator/custodians/start';
import type { Audit } from '@lockholm/platform/audit/open-audit';
import { engineAuthenticator } from '@lockholm/platform/database/engine-authenticator';
import { openRows } from '@lockholm/platform/database/rows';
import { Domain } from '@lockholm/seal-rotation/domain-keys/domain';
import { reloadingEngine } from '@lockholm/seal-rotation/domain-keys/reloading-engine';
import { domainRow } from '@lockholm/seal-rotation/domain-keys/state-row';
import type { StartContext } from '@lockholm/settings/start-context';
import type { OpenDatabase } from './deployment.ts';
import { connectEngines, type EnginePairs } from './engines.ts';
import type { Engines, StoreAndJournal, Unsealed } from './stages.ts';

/**
 * Connects the engines. They get the domain state again after a restart, once `unseal` has set
 * `loaded.domain`.
 */
export function openEngines({ closing }: StartContext, pairs: EnginePairs): Engines {
  const loaded: { domain?: Domain } = {};
  const { engine, watch } = connectEngines(pairs, () => loaded.domain);
  closing.defer(() => engine.close());
  return { engine, watch, loaded };
}

/** Loads the domain state into the engines, and recovers the journal after an unclean shutdown. */
export async function unseal(
  opening: StartContext,
  { engine: client, watch, loaded }: Engines,
  { store, tables, audit, events, freshRows, journalStore, historyFile }: StoreAndJournal,
  database: OpenDatabase,
): Promise<Unsealed> {
  const { settings, log, closing } = opening;
  const parts = { ...events, store, tables, engine: client, dev: settings.dev };
  const domain = closing.adopt(
    new Domain({ ...parts, log: (event, facts) => log.warn(event, facts) }),
    (open) => open.stop(),
  );
  loaded.domain = domain;
  const engine = reloadingEngine(client, () => domain.refresh());
  const authenticator = engineAuthenticator(engine);
  const rows = await openRows(domain.guardedStore, authenticator);
  const pending = await readPendingRestore(settings.data);
  await domain.load();
  // Register this watcher first, so that the watchers of other tables can already use a new domain key.
  rows.watch({ name: domainRow.table }, () => domain.refresh());
  database.fenceSeal(domain.inForce.sealGeneration);
  if (pending !== undefined) await verifyRestored(pending, authenticator);
  const isRestored = pending !== undefined && !isInPlace(pending);
  await database.importRestoredLog({ ...opening, journalStore, rows, authenticator, isRestored });
  closing.defer(() => audit.finish());
  await audit.begin(authenticator);
  await audit.recordStart();
  logTruncation(audit, log);
  await freshRows.open(authenticator);
  // If the last recorded change to a key or a permission may be in a damaged part of the audit log, the
  // expected states of rows cannot be trusted to be complete.
  if ((await findDecision(audit.journal, historyFile.content.history?.decided)) === 'unknown')
    freshRows.log.isIncomplete = true;
  database.followOthers(freshRows, rows, domain);
  const stopLeading = audit.lead();
  closing.defer(stopLeading);
  // The file that `lockholm recover --keep` writes is not authenticated, so it MUST NOT make the server
  // accept rows that contradict the audit log. If there are any, the comparison starts recovery mode, in
  // which the operator can accept them with the custodians' approval. The restore waits for a later start.
  const isPostponed = pending?.store === 'kept' && (await freshRows.compare()).length > 0;
  const restore = isPostponed ? undefined : pending;
  await domain.start(rows, restore !== undefined);
  await checkRowsAtStart(freshRows, [declarationTable, backupTable], restore !== undefined);
  const ownRoots = settings.attestationRoots === null ? undefined : readPemFile(settings.attestationRoots);
  const sharedSettings = await database.shareSettings(rows, ownRoots);
  const custodians = await openCustodians(opening, rows, domain, events, sharedSettings.attestationRoots);
  const pendingCalls = client.pendingCalls.bind(client);
  return {
    engine,
    authenticator,
    pendingCalls,
    watch,
    domain,
    rows,
    restore,
    stopLeading,
    custodians,
    sharedSettings,
  };
}

/** Logs a warning if the audit log was truncated. `Domain` reports a log that is completely empty. */
function logTruncation({ missingEntries, lastTimeFound }: Audit, log: Log): void {
  if (missingEntries > 0 && lastTimeFound > 0)
    log.warn('the audit log was truncated: entries that the database refers to are missing from its end', {
      missingEntries,
      advice: 'if you have its files, stop the server and put them back; otherwise find out who removed them',
    });
}
