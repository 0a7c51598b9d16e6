/**
 * The operator's socket of a key host. The people who hold shares of the seal send them here to unseal it, so
 * that no server sees the shares.
 */

import type { IncomingMessage } from 'node:http';
import { json } from 'node:stream/consumers';
import { isoTime } from '@lockholm/base/aws/operator-shapes';
import type { Log } from '@lockholm/base/wire/process-log';
import type { Reply } from '../startup/probes.ts';
import type { KeyBackend } from '../supervisor/key-backend.ts';
import { refusal, serveMachineSocket } from '../supervisor/machine-socket.ts';
import { answerAboutSeal } from '../supervisor/sealed.ts';
import type { KeyHostListener } from './listener.ts';
import type { UseRecord } from './use-record.ts';
import { reportUses, type UseQuestion } from './use-report.ts';

/** The answer to `DescribeKeyHost`. */
export interface KeyHostState {
  readonly Address: string;
  /** `Server` is the name that the client states. */
  readonly Connections: readonly { readonly From: string; readonly Server: string; readonly Since: string }[];
  /** Why the record of key uses cannot be written, or is full. */
  readonly RecordProblem?: string;
}

/**
 * The answer to `RevokeAccess`, which revokes the access of all servers: the path of the new pre-shared key,
 * and the connections that have ended.
 */
export interface Revocation extends Pick<KeyHostState, 'Connections'> {
  readonly KeyFile: string;
}

export interface OperatorParts {
  readonly data: string;
  readonly address: string;
  readonly keys: KeyBackend;
  readonly listener: KeyHostListener;
  readonly record: UseRecord;
  /** Ends all connections, and resolves with the path of a new pre-shared key. Rejects with advice. */
  revokeAccess(): Promise<string>;
  readonly log: Log;
}

/** Serves the operator's socket. Resolves with a function that closes the socket. */
export const serveOperator = (parts: OperatorParts): Promise<() => Promise<void>> =>
  serveMachineSocket(
    parts.data,
    () => describe(parts),
    (request) => answer(parts, request),
  );

async function answer(parts: OperatorParts, request: IncomingMessage): Promise<Reply> {
  if (request.url === '/RevokeAccess') {
    const { Connections } = describe(parts);
    return [200, { Connections, KeyFile: await parts.revokeAccess() } satisfies Revocation];
  }
  if (request.url === '/DescribeUses') {
    const question = (await json(request)) as UseQuestion;
    await parts.record.settled();
    return [200, reportUses(parts.record, question)];
  }
  if (request.url === '/DescribeKeyHost') return [200, describe(parts)];
  return (
    (await answerAboutSeal(parts.keys, request, parts.log)) ??
    refusal(
      'This is a key host, whose state `lockholm doctor` shows. Run this command on the server; a change of the seal needs --permit here first.',
    )
  );
}

const describe = ({ address, listener, record }: OperatorParts): KeyHostState => ({
  Address: address,
  ...(record.problem !== undefined && { RecordProblem: record.problem }),
  Connections: listener.sessions.map(({ from, client, since }) => ({
    From: from,
    Server: client?.server ?? '',
    Since: isoTime(since),
  })),
});
