/** The thread of one checkpoint (checkpoint.ts). */
import { workerData } from 'node:worker_threads';
import type { CheckpointOptions } from './checkpoint.ts';
import { connect } from './database.ts';

/** Writes wait meanwhile, so a checkpoint gives up if a command is reading the store. */
const BUSY_MS = 100;

const { path, mode } = workerData as CheckpointOptions;
connect(path, (db) => db.exec(`PRAGMA busy_timeout = ${BUSY_MS}; PRAGMA wal_checkpoint(${mode})`)).close();
