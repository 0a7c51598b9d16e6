/**
 * The gate: the check that keeps a node from using a PostgreSQL database that has lost commits.
 *
 * After a failover or a restore, the database may lack changes that were already acknowledged, such as
 * revocations. So at startup, and whenever the database has restarted, the node compares the database with
 * its *history* (a local record of how far the database had advanced) and with the backup repository
 * (`Reconciler`). The node's queries wait until the check passes. If the database was rolled back, the node
 * enters recovery mode until `lockholm recover` resolves that.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { type Gap, recordGap } from '@lockholm/audit-tree/history/gaps';
import { awaitsRestore, openRepository, readPendingRestore } from '@lockholm/backup/api-process';
import { BackupError } from '@lockholm/backup/errors';
import { messageOf } from '@lockholm/base/errors';
import { isOutage } from '@lockholm/base/outage';
import { repeatSerially } from '@lockholm/base/scheduling/repeat';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import type { CallSeal } from '@lockholm/keys/seal/state';
import { isAlive } from '@lockholm/platform/database/nodes';
import type { PostgresStore } from '@lockholm/platform/database/postgres';
import type { Election } from '@lockholm/platform/jobs/election';
import { applyRecoveryChoice, openForRestore } from '@lockholm/recovery/apply-choice';
import type { ReconcilerParts } from '@lockholm/recovery/newest-point';
import { NodeHistory } from '@lockholm/recovery/node-history';
import { Reconciler } from '@lockholm/recovery/reconciler';
import { readChoice } from '@lockholm/recovery/recovery-mode';
import { releaseLease } from '@lockholm/recovery/stored-state';
import type { StartContext } from '@lockholm/settings/start-context';
import { waitForRestore } from './postgres.ts';
import { recoveryModeApiProcess } from './recovery-mode.ts';
import type { OpenApiProcess, StoreAndJournal } from './stages.ts';

type GateApiProcess = StartContext &
  Pick<StoreAndJournal, 'tables' | 'node' | 'historyFile'> & {
    readonly seal: CallSeal;
    readonly engine: Engine;
  };

const POLL_MS = 100;
const RECOVERY_MODE_POLL_MS = 1000;
/** How often a running node updates its history. */
const ADVANCE_MS = 1000;

/**
 * Creates the dependencies of the `Reconciler`. The parts are closed with `closing`. Neither the database nor
 * the repository is reached before their first use.
 */
async function openParts(
  apiProcess: GateApiProcess,
  postgres: PostgresStore,
  closing: AsyncDisposableStack,
): Promise<ReconcilerParts> {
  const { settings, seal } = apiProcess;
  // A running node's SQL statements wait for this check, so the check needs a separate connection.
  const database = postgres.database.onGated
    ? closing.adopt(postgres.gate.connect(), (open) => open.close())
    : postgres.database;
  if (settings.backup === null) return { ...apiProcess, postgres, database, repository: undefined };
  const files = await openRepository(settings.backup, { settings, seal }, closing);
  return { ...apiProcess, postgres, database, repository: { path: settings.backup, files } };
}

/**
 * Runs the check at startup. Until it passes, the node waits or stays in recovery mode.
 *
 * @returns The gap (a loss of events) that has yet to be recorded in the audit log, or null.
 */
export async function passGate(
  apiProcess: GateApiProcess,
  postgres: PostgresStore,
  wasServing: boolean,
): Promise<Gap | null> {
  const { settings, log, node, historyFile } = apiProcess;
  await using closing = new AsyncDisposableStack();
  const parts = await openParts(apiProcess, postgres, closing);
  const { history, nodes = [] } = historyFile.content;
  const reconciler = new Reconciler(parts, { node, history, nodes, wasServing });
  /** Why the operator's last choice in `lockholm recover` could not be applied. */
  let failure: string | undefined;
  for (let standIn = closing.use(recoveryModeApiProcess(settings, log)); ; ) {
    const choice = await readChoice(settings.data);
    if (choice !== undefined) {
      failure = undefined;
      standIn.forgetFailure();
      await applyRecoveryChoice(choice, settings.data, parts).catch((error: unknown) => {
        if (!(error instanceof BackupError) || !standIn.isShown) throw error;
        failure = error.message;
      });
    }
    if (await awaitsRestore(settings.data, parts.database)) {
      await standIn[Symbol.asyncDispose]();
      await waitForRestore(postgres.database, settings, log);
      standIn = closing.use(recoveryModeApiProcess(settings, log));
    }
    const restore = await readPendingRestore(settings.data);
    const outcome = (restore && (await openForRestore(restore, parts))) ?? (await reconciler.attempt());
    if (outcome.is === 'open') {
      postgres.gate.pass(outcome.head);
      // Until `watchGate` tracks the node's history, the check can be repeated only by restarting.
      postgres.database.onGated = () => restart(log, 'the database has restarted while this node started');
      return outcome.gap;
    }
    if (outcome.is === 'recovery-mode') await standIn.show({ ...outcome.recoveryMode, failure });
    await delay(outcome.is === 'recovery-mode' ? RECOVERY_MODE_POLL_MS : POLL_MS);
  }
}

/**
 * Records the gap that `passGate` returned, if any. From then on, it tracks the node's history, and repeats
 * the check within this process whenever the database has restarted.
 */
export async function watchGate(
  apiProcess: OpenApiProcess & { readonly election: Election; readonly backedUp: () => Promise<unknown> },
  postgres: PostgresStore,
  gap: Gap | null,
): Promise<NodeHistory> {
  const { log, closing, rows, events, clock, election, historyFile: file, node } = apiProcess;
  const { journal } = apiProcess.audit;
  if (gap !== null) {
    log.warn('the database has lost events', { ...gap });
    await recordGap(gap, postgres.database, rows, events);
  }
  const liveNodes = () => {
    const { nodes, time } = election.roster;
    return nodes.filter(({ value }) => isAlive(value, time)).map(({ id }) => id);
  };
  const parts = { file, postgres, journal, rowLog: apiProcess.freshRows.log, rows, clock, liveNodes };
  const history = await NodeHistory.begin({ ...parts, backedUp: apiProcess.backedUp });

  async function check(): Promise<string | undefined> {
    await using opened = new AsyncDisposableStack();
    const own = { node, wasServing: true, nodes: [...(file.content.nodes ?? []), ...liveNodes()] };
    const reaching = await openParts(apiProcess, postgres, opened);
    const isContinuedBy = journal.isContinuedBy.bind(journal);
    const reconciler = new Reconciler(reaching, {
      ...own,
      history: history.current,
      isContinuedBy,
    });
    for (; ; await delay(POLL_MS)) {
      const outcome = await reconciler.attempt();
      if (outcome.is === 'recovery-mode') return outcome.recoveryMode.reason;
      if (outcome.is === 'waiting') continue;
      if (!outcome.isIntact) {
        // If this fails, the lease expires instead.
        await releaseLease(reaching.database, node).catch(() => undefined);
        return 'the database has lost commits';
      }
      postgres.gate.pass(outcome.head);
      return undefined;
    }
  }
  postgres.database.onGated = async () => {
    const reason = await check().catch((error: unknown) => (isOutage(error) ? undefined : messageOf(error)));
    if (reason === undefined) return;
    await history.save();
    await restart(log, reason);
  };

  const stopping = new AbortController();
  const report = (error: Error) =>
    isOutage(error) || log.warn('the history of this node was not updated', { error });
  const advancing = repeatSerially({ tickMs: ADVANCE_MS, report }, stopping.signal, async () => {
    await history.advance();
    // Do not await `decide`. It waits for the backup repository, which must not delay the next round.
    history.decide().catch(() => undefined);
  });
  closing.defer(async () => {
    stopping.abort();
    await advancing;
    await history.save();
  });
  return history;
}

/** Ends this API process. The supervisor starts another, which has to pass the gate. */
export async function restart(log: StartContext['log'], reason: string): Promise<never> {
  log.warn('the API process restarts', { reason });
  process.exit(1);
}
