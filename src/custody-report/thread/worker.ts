/**
 * The entry point of the worker thread that computes the custody report. It reads all server state through
 * calls to the API process's main thread, on which client.ts starts the worker. A message's `party` is the
 * caller to which the scheduler charges the work.
 */
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads';
import { ServiceError } from '@lockholm/base/errors';
import { assertDefined } from '@lockholm/base/ids';
import { asParty, currentParty } from '@lockholm/base/scheduling/party';
import { TlogError } from '@lockholm/base/tlog/error';
import { PendingCalls } from '@lockholm/base/wire/pending-calls';
import { RowError } from '@lockholm/platform/database/row-error';
import { custodyApi, refuseUnknown } from '../api.ts';
import { whoCan } from '../collect/access.ts';
import { Reporter } from '../reporter/reporter.ts';
import { tenantApi } from '../tenant/api.ts';
import type {
  Failure,
  FromThread,
  Operations,
  Outcome,
  Question,
  Readings,
  ThreadOptions,
  ToThread,
} from './messages.ts';
import { type ApiProcessCalls, remoteSources } from './remote-sources.ts';
import { tenantSources } from './tenant-sources.ts';

const port = assertDefined(parentPort ?? undefined, 'port');
const options = workerData as ThreadOptions;
/** The pending calls to the main thread, each with the items of its result that have already arrived. */
const calls = new PendingCalls<Outcome, unknown[]>();
const send = (message: FromThread): void => port.postMessage(message);
/**
 * Maps errors to the main thread's failures that caused them, so that the original error can be rethrown
 * there.
 */
const apiProcessFailures = new WeakMap<object, Failure>();
/** Small values, such as the current time, from the main thread's latest message. */
let readings: Readings;

/** Returns the result of a call to the main thread, or throws its error. */
function valueIn({ value, failure }: Outcome): never {
  if (failure?.of !== 'api-process') return value as never;
  const { kind, message } = failure;
  const error =
    kind === 'row' ? new RowError(message) : kind ? new TlogError(kind, message) : new Error(message);
  apiProcessFailures.set(error, failure);
  throw error;
}

const apiProcess: ApiProcessCalls = {
  reading: (name) => () => readings[name],
  later:
    (name) =>
    (...args) =>
      calls.start((id) => send({ is: 'call', id, party: currentParty(), name, args }), []).then(valueIn),
  blocking:
    (name) =>
    (...args) => {
      const { blockingPort, signal } = options;
      Atomics.store(signal, 0, 0);
      send({ is: 'blocking call', id: 0, party: currentParty(), name, args });
      // The notification of the previous call can arrive late, and must not end this wait.
      while (Atomics.load(signal, 0) === 0) Atomics.wait(signal, 0, 0);
      return valueIn(assertDefined(receiveMessageOnPort(blockingPort), 'reply').message);
    },
};

const sources = remoteSources(apiProcess, options);
const reporter = new Reporter(sources.all);
const ofOperator: Partial<Operations> = {
  ...custodyApi(sources.all, reporter),
  ListAccess: (input) => whoCan(sources.all, input).catch(refuseUnknown),
};

async function answer({ id, account, name, input }: Question): Promise<void> {
  try {
    const operations: Partial<Operations> =
      account === undefined ? ofOperator : tenantApi(await tenantSources(sources, account), account);
    send({ is: 'outcome', id, value: await assertDefined(operations[name], 'operation')(input as never) });
  } catch (error) {
    send({ is: 'outcome', id, failure: failureOf(error) });
  }
}

function failureOf(error: unknown): Failure {
  if (error instanceof ServiceError)
    return { of: 'service', code: error.code, message: error.wireMessage, fault: error.fault };
  return apiProcessFailures.get(error as object) ?? { of: 'thread', error };
}

port.on('message', (message: ToThread) => {
  readings = message.readings;
  if (message.is === 'question') void asParty(message.party, () => answer(message));
  else if (message.is === 'part') calls.detailsOf(message.id)?.push(...message.items);
  else {
    const call = calls.take(message.id);
    call?.resolve(
      call.details.length === 0 ? message : { ...message, value: call.details.concat(message.value) },
    );
  }
});
