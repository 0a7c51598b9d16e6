/**
 * The entry point of the worker thread that opens the SQLite database and serves its requests. One message
 * may contain many requests.
 */
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads';
import { openDatabase } from './database.ts';
import { diagnoseOpening } from './failures.ts';
import { OPENED, type RebuildMessage, type Reply, type Request, type WorkerOptions } from './messages.ts';
import { Service } from './service.ts';

const port = parentPort;
if (port === null) throw new Error('the store worker runs as a worker only');
const options = workerData as WorkerOptions;
const send = (replies: readonly Reply[]) => port.postMessage(replies);

/** Collects all requests that have arrived, so that they share one transaction. */
function gather(first: readonly Request[]): Request[] {
  const batch = [...first];
  for (let next = receiveMessageOnPort(port as NonNullable<typeof port>); next; ) {
    batch.push(...(next.message as readonly Request[]));
    next = receiveMessageOnPort(port as NonNullable<typeof port>);
  }
  return batch;
}

try {
  const db = openDatabase(options.path, (percent) => port.postMessage({ percent } satisfies RebuildMessage));
  const service = new Service(db, options, send);
  port.on('message', (first: readonly Request[]) => service.handle(gather(first)));
  send([{ seq: OPENED, value: undefined }]);
} catch (error) {
  send([{ seq: OPENED, failure: diagnoseOpening(error, options.path) }]);
}
