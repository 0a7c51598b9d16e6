import type { Witness } from '@lockholm/audit-verifier/log/witnesses';
import type { Proxies } from '@lockholm/base/net/proxy';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import type { ServerJournal } from '@lockholm/platform/audit/contract';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { EventParts } from '@lockholm/platform/service/server-event';
import type { HistoryFile } from '../history/history-file.ts';
import type { Leaves } from './leaves.ts';
import type { Tiles } from './tiles.ts';

/**
 * The components that the audit log's Merkle tree uses to extend itself and to sign checkpoints, which state
 * its size and root hash.
 */
export interface TreeParts extends EventParts {
  readonly journal: ServerJournal;
  /** Computes the hashes of the log's entries. */
  readonly leaves: Leaves;
  /** Stores the tree's hashes, in tiles of up to 256. */
  readonly tiles: Tiles;
  readonly rows: Rows;
  /**
   * The same database rows as `rows`, but with a minimal cache. Tiles would fill the cache, and are seldom
   * read twice.
   */
  readonly treeRows: Rows;
  readonly engine: Engine;
  /** The file in the data folder that records the last signed tree. */
  readonly historyFile: HistoryFile;
  /**
   * Resolves when the backup repository has the tree, or is known to be unavailable. Waiting for this keeps a
   * checkpoint valid after a failover.
   */
  readonly backedUp?: () => Promise<unknown>;
  /** Returns the configured witnesses, the external services that cosign checkpoints. */
  readonly witnesses: () => readonly Witness[];
  /** The proxies through which witnesses are reached. */
  readonly proxies: Proxies;
  readonly report: (error: Error) => void;
  /** Milliseconds between checkpoints; default 60,000. */
  readonly intervalMs?: number;
  /** Milliseconds that a witness has to answer; default 5,000. */
  readonly witnessWaitMs?: number;
}
