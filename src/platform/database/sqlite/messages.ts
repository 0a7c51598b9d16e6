/**
 * The messages between the API process and the worker thread that runs SQLite: arrays of requests, and arrays
 * of replies.
 */
import type {
  AccountUsage,
  ChangeEntry,
  CommitResult,
  LedgerEntry,
  LogBatch,
  ReadSnapshotFacts,
  Row,
  RowRef,
  ScanOptions,
  StoreChange,
  StoreErrorCode,
  TableName,
} from '../contract.ts';
import type { StoredTally } from '../tally-contract.ts';

/** A page of the batches of audit events that were stored with commits. */
export interface BatchPage {
  readonly batches: readonly Required<LogBatch>[];
  /** The first id that did not fit in the page. */
  readonly next?: bigint;
}

export interface CountPage {
  readonly rows: number;
  /** The id of the last row that was counted, if more may follow. */
  readonly last?: string;
}

/**
 * A newly opened read snapshot (a consistent view of the database). Later requests identify it by the number
 * `readSnapshot`.
 */
export interface OpenedReadSnapshot extends ReadSnapshotFacts, Pick<BatchPage, 'batches'> {
  readonly readSnapshot: number;
}

/**
 * The arguments and the result of each request. Most requests implement the `Store` method of the same name.
 */
export interface Operations {
  get: { args: { table: TableName; id: string }; result: Row | undefined };
  getTogether: { args: { refs: readonly RowRef[] }; result: readonly Row[] };
  scan: { args: { table: TableName; prefix: string; options: ScanOptions }; result: readonly Row[] };
  count: { args: { table: TableName; prefix: string; after: string | undefined }; result: CountPage };
  usage: { args: { account: string | undefined }; result: readonly AccountUsage[] };
  tallies: { args: { bucket: string }; result: readonly StoredTally[] };
  reusableBytes: { args: object; result: number };
  commit: { args: { change: StoreChange }; result: CommitResult };
  changes: { args: { position: string; limit: number }; result: readonly ChangeEntry[] };
  position: { args: object; result: string };
  batchIds: { args: object; result: readonly bigint[] };
  batches: { args: { ids: readonly bigint[]; bytes: number }; result: BatchPage };
  dropBatches: { args: { ids: readonly bigint[] }; result: undefined };
  erase: { args: object; result: 'erased' };
  eraseAll: { args: object; result: 'erased' };
  readSnapshot: { args: object; result: OpenedReadSnapshot };
  queryReadSnapshot: { args: { readSnapshot: number; since: string | undefined }; result: readonly Row[] };
  readTable: { args: { readSnapshot: number; table: TableName }; result: readonly Row[] };
  readLedger: { args: { readSnapshot: number }; result: readonly LedgerEntry[] };
  readTallies: { args: { readSnapshot: number }; result: readonly StoredTally[] };
  closeReadSnapshot: { args: { readSnapshot: number }; result: undefined };
  close: { args: object; result: undefined };
}
export type OperationName = keyof Operations;

export type Request = {
  [Name in OperationName]: { readonly seq: number; readonly op: Name } & Operations[Name]['args'];
}[OperationName];
export type RequestOf<Name extends OperationName> = Extract<Request, { op: Name }>;

export interface Failure {
  readonly code: StoreErrorCode;
  readonly message: string;
  /** Set if every further request will fail too. */
  readonly isFatal?: true;
}

export type Reply =
  { readonly seq: number; readonly value: unknown } | { readonly seq: number; readonly failure: Failure };

/** The `seq` of the worker's first message, which reports whether the store could be opened. */
export const OPENED = 0;

/** Reports the progress of copying the database into a new file (rebuild.ts), before the database is open. */
export interface RebuildMessage {
  readonly percent: number;
}

export interface WorkerOptions {
  readonly path: string;
  /** The number of commits that the change feed (the list of changed rows) retains. */
  readonly keepChanges: number;
}
