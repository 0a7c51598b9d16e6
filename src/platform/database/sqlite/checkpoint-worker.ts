/**
 * A worker thread that runs one WAL checkpoint (checkpoint.ts). Its `workerData` is the path of the database.
 */
import { workerData } from 'node:worker_threads';
import { connect } from './database.ts';

connect(workerData, (db) => db.exec('PRAGMA wal_checkpoint(PASSIVE)')).close();
