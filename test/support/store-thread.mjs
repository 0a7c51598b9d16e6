/**
 * A thread of store-threads.ts. It runs the entry point of the store's worker once for each database. It is
 * JavaScript, because stripping types would cost more than the rest of its start.
 */
import assert from 'node:assert/strict';
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads';

const port = parentPort ?? assert.fail('this file runs as a worker only');
let runs = 0;

workerData.control.on('message', async (/** @type {object | 'reset'} */ message) => {
  if (message === 'reset') {
    port.removeAllListeners('message');
    // Discard requests that were sent to the closed database.
    while (receiveMessageOnPort(port));
    port.postMessage('idle');
    return;
  }
  Object.assign(workerData, message);
  runs += 1;
  await import(`${workerData.entryPoint}?${runs}`);
});
