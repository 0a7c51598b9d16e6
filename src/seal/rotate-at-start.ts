/** The front's calls to the supervisor about the seal, and the start that rotates it. */

import { hostname } from 'node:os';
import { BackupError } from '../backup/errors.ts';
import { ServiceError } from '../core/errors.ts';
import { assertDefined } from '../core/ids.ts';
import { dropStoredAuthority } from '../operator/tls/stored-authority.ts';
import { StoreError } from '../platform/database/contract.ts';
import { isAlive, listNodes } from '../platform/database/nodes.ts';
import type { PostgresStore } from '../platform/database/postgres/store.ts';
import { openRows } from '../platform/database/rows.ts';
import type { Rows } from '../platform/database/rows-contract.ts';
import { encodeServerEvent } from '../platform/service/server-event.ts';
import { waitingFor } from '../server/front/postgres.ts';
import type { StartContext, StoreAndJournal } from '../server/front/store-and-journal.ts';
import type { Unsealed } from '../server/front/unseal.ts';
import type { SealAnswer } from '../server/ipc.ts';
import { endGeneration } from './fence.ts';
import { hsmFamilies, replaceKeys } from './rotation.ts';
import { getRotationRecord, recordRotation } from './rotation-record.ts';
import type { CallSeal, SealRequest, SealState } from './state.ts';

/** Matches the supervisor's answers to their calls. */
export class SealClient {
  readonly #send: (id: number, request: SealRequest) => void;
  readonly #waiting = new Map<number, (answer: SealAnswer) => void>();
  #lastId = 0;

  constructor(send: (id: number, request: SealRequest) => void) {
    this.#send = send;
  }

  readonly call: CallSeal = async (request) => {
    const id = ++this.#lastId;
    const answer = await new Promise<SealAnswer>((resolve) => {
      this.#waiting.set(id, resolve);
      this.#send(id, request);
    });
    this.#waiting.delete(id);
    if ('problem' in answer) throw new ServiceError('SealException', answer.problem);
    return answer.state;
  };

  answered(id: number, answer: SealAnswer): void {
    this.#waiting.get(id)?.(answer);
  }
}

/** Journals which slot opened the seal, unless it was the file. */
export async function recordOpening({ OpenedBy }: SealState, { events }: StoreAndJournal): Promise<void> {
  if (OpenedBy === undefined || OpenedBy.Slot === 'file') return;
  const facts = { slot: OpenedBy.Slot, custodians: [...OpenedBy.Custodians] };
  await events.journal.append(encodeServerEvent(events, 'SealOpened', facts));
}

/** The key of the advisory lock: "LkSl". */
const ROTATION_LOCK = 0x4c6b536c;
const LOCK_HOLDER = `SELECT pid, application_name AS name FROM pg_locks JOIN pg_stat_activity USING (pid)
  WHERE locktype = 'advisory' AND objid = $1 AND granted AND datname = current_database()`;

/** `pid` is that of its connection in PostgreSQL. */
type LockHolder = { readonly pid: number; readonly name: string };

const describeWait = (holder: LockHolder | undefined): string =>
  holder === undefined
    ? 'another node rotates the seal'
    : `another node rotates the seal: ${holder.name}. If its log shows no progress, kill that process. ` +
      `Only if its machine is off, run SELECT pg_terminate_backend(${holder.pid}) in PostgreSQL`;

/** Lets nodes that start with a rotating seal take turns. It MUST precede the loading of the domain state. */
export async function lockRotation(
  { seal, log, closing, settings }: StartContext,
  { postgres }: StoreAndJournal,
): Promise<void> {
  if (postgres === undefined || !(await seal({ call: 'describe' })).Rotating) return;
  const transaction = closing.adopt(await postgres.database.begin(), (open) => open.rollback());
  await transaction.query('SET LOCAL idle_in_transaction_session_timeout = 0');
  const name = `lockholm process ${process.pid} on ${hostname()}`;
  await transaction.query("SELECT set_config('application_name', $1, true)", [name]);
  // A transaction sees only its first state of pg_stat_activity.
  const findHolder = async () => (await postgres.database.query<LockHolder>(LOCK_HOLDER, [ROTATION_LOCK]))[0];
  while (
    (await transaction.query('SELECT WHERE pg_try_advisory_xact_lock($1)', [ROTATION_LOCK])).length === 0
  ) {
    const holder = await findHolder();
    using waiting = waitingFor(describeWait(holder), settings, log);
    do await waiting.pause();
    while (holder !== undefined && (await findHolder())?.pid === holder.pid);
  }
}

/**
 * Running nodes have the earlier seal, and would fail all calls from the first step of the rotation. A killed node leaves
 * its row, so this waits for the next heartbeat or the end of the lease.
 */
async function requireNoNodes(
  rows: Rows,
  postgres: PostgresStore,
  { settings, log }: StartContext,
): Promise<void> {
  const since = await postgres.now();
  using waiting = waitingFor('the rotation of the seal waits to see whether other nodes run', settings, log);
  for (let now = since; ; now = await postgres.now()) {
    const alive = (await listNodes(rows)).map(({ value }) => value).filter((node) => isAlive(node, now));
    if (alive.length === 0) return;
    if (alive.some(({ seen }) => seen > since))
      throw new StoreError(
        'unavailable',
        `this seal begins a rotation, but nodes with the earlier one are running, on ${[...new Set(alive.map(({ host }) => host))].join(', ')}: stop them first`,
      );
    await waiting.pause();
  }
}

/** Completes a rotation, and returns the HSM families. The front MUST exit afterwards, because its caches are stale. */
export async function rotateSeal(
  { Generation, Retired }: SealState,
  context: StartContext,
  { store, postgres, sealFence, audit, shared, freshRows }: StoreAndJournal,
  { domain, authenticator, restore, declarations }: Unsealed,
): Promise<readonly string[]> {
  const { log } = context;
  const open = () => openRows(domain.guardedStore, authenticator);
  const { sealGeneration } = domain.inForce;
  log.info('the seal is being rotated', { generation: Generation });
  if (sealGeneration !== Generation) {
    if (restore !== undefined)
      throw new BackupError(
        'target',
        `this seal is in the middle of a rotation: start the restored folder with the earlier seal ${Retired.at(-1)?.Path ?? ''}`,
      );
    const rows = await open();
    if (postgres !== undefined) await requireNoNodes(rows, postgres, context);
    await recordRotation(rows, authenticator, sealGeneration, await hsmFamilies(rows));
    await dropStoredAuthority(rows);
  }
  await declarations.close();
  const finishAudit = async (): Promise<void> => {
    if (postgres !== undefined) {
      sealFence.generation = Generation;
      await endGeneration(await open(), Generation - 1);
    }
    await freshRows.log.flush();
    await audit.finish();
    // The entries so far cannot be verified without the former row key.
    await freshRows.log.save();
  };
  await replaceKeys(Generation, { domain, store, authenticator, log, finishAudit, journal: shared?.journal });
  // The seal may be a copy from the middle of a rotation that this data completed long ago.
  return assertDefined(await getRotationRecord(await open()), 'record of the rotation').families;
}
