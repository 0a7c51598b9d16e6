/** The second step of starting the front. After it, keys can be used and rows can be verified. */

import { readFile } from 'node:fs/promises';
import type { Log } from '../../base/log.ts';
import type { CallSeal } from '../../keys/seal/state.ts';
import { backupTable } from '../backup/record.ts';
import { isInPlace, readPendingRestore, verifyRestored } from '../backup/restore/pending-restore.ts';
import { checkRowsAtStart, followJournal } from '../log/check-rows.ts';
import { openCustodians } from '../operator/custodians/start.ts';
import type { Audit, StartupRecovery } from '../platform/audit/open-audit.ts';
import { engineAuthenticator } from '../platform/database/engine-authenticator.ts';
import { openRows } from '../platform/database/rows.ts';
import { Domain } from '../seal/domain-keys/domain.ts';
import { reloadingEngine } from '../seal/domain-keys/reloading-engine.ts';
import { domainRow } from '../seal/domain-keys/state-row.ts';
import { SharedSettings } from '../settings/shared.ts';
import type { StartContext } from '../settings/start-context.ts';
import { importSegmentFiles } from './convert.ts';
import type { EnginePairs } from './engines.ts';
import { connectEngines } from './engines.ts';
import type { StoreAndJournal } from './store-and-journal.ts';

/** Connects the engines. They get the domain state again after a restart, once `unseal` has set `loaded.domain`. */
export function openEngines({ log, closing }: StartContext, pairs: EnginePairs, { audit }: StoreAndJournal) {
  const loaded: { domain?: Domain } = {};
  const { engine, watch } = connectEngines(pairs, {
    sessions: audit.sessions,
    domain: () => loaded.domain,
    log,
  });
  closing.defer(() => engine.close());
  return { engine, watch, loaded };
}

/** Loads the domain state into the engines, and recovers the journal after an unclean shutdown. */
export async function unseal(
  opening: StartContext,
  { engine: client, watch, loaded }: ReturnType<typeof openEngines>,
  { store, tables, postgres, sealFence, audit, events, freshRows, ...storage }: StoreAndJournal,
) {
  const { settings, live, log, closing } = opening;
  const parts = { ...events, store, tables, engine: client, dev: settings.dev };
  const domain = closing.adopt(
    new Domain({ ...parts, log: (event, facts) => log.warn(event, facts) }),
    (open) => open.stop(),
  );
  loaded.domain = domain;
  const engine = reloadingEngine(client, () => domain.refresh());
  const authenticator = engineAuthenticator(engine);
  const rows = await openRows(domain.guardedStore, authenticator);
  const restore = await readPendingRestore(settings.data);
  await domain.load();
  // This listener comes first, so that the others can use a new key.
  rows.watch({ name: domainRow.table }, () => domain.refresh());
  if (postgres !== undefined) sealFence.generation = domain.inForce.sealGeneration;
  if (restore !== undefined) await verifyRestored(restore, authenticator);
  const isRestored = restore !== undefined && !isInPlace(restore);
  await importSegmentFiles({ ...opening, ...storage, postgres, rows, authenticator, isRestored });
  closing.defer(() => audit.finish());
  const recovery = await audit.begin(authenticator);
  logTruncation(audit, log);
  // A backup is taken while the server runs, so a restored folder always needs recovery.
  if (restore === undefined) logRecovery(recovery, log);
  await freshRows.open(authenticator);
  if (postgres !== undefined) {
    const report = (error: Error) =>
      log.warn('the states of rows could not be read from the audit log', { error });
    closing.defer(followJournal(freshRows, rows, report));
    domain.watchEpoch(rows);
  }
  const stopLeading = audit.lead(rows);
  closing.defer(stopLeading);
  await domain.start(rows, restore !== undefined);
  await checkRowsAtStart(freshRows, [backupTable], restore !== undefined);
  const ownRoots =
    settings.attestationRoots === null ? undefined : await readFile(settings.attestationRoots, 'utf8');
  const sharedSettings = postgres && (await SharedSettings.open(live, rows, ownRoots, log));
  const roots = sharedSettings === undefined ? ownRoots : sharedSettings.attestationRoots;
  const custodians = await openCustodians(opening, rows, domain, events, roots);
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

/** An empty journal is reported by the domain. */
function logTruncation({ missingEntries, lastTimeFound }: Audit, log: Log): void {
  if (missingEntries > 0 && lastTimeFound > 0)
    log.warn('the audit log was truncated: entries that the database refers to are missing from its end', {
      missingEntries,
      advice: 'if you have its files, stop the server and put them back; otherwise find out who removed them',
    });
}

/** Logs what the last run left unfinished. */
function logRecovery({ closedSessions }: StartupRecovery, log: Log): void {
  if (closedSessions.length > 0)
    log.warn('the last run did not shut down cleanly; recovery is complete', {
      sessionsClosed: closedSessions.length,
    });
}

/** `restore`: set if the folder was restored from a backup and the restore is not complete yet. */
export type Unsealed = Awaited<ReturnType<typeof unseal>>;

/** The front before its services start. `started` is in milliseconds since the epoch. */
export type OpenFront = StartContext &
  StoreAndJournal &
  Unsealed & {
    readonly seal: CallSeal;
    readonly started: number;
    /** On a node, resolves when the repository has every change that calls wait for, or is known to be unavailable. */
    readonly backedUp: () => Promise<unknown>;
  };
