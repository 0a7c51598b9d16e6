/**
 * The protocol of the Unix socket through which `lockholm` commands administer the server: POST /<Operation>
 * with a JSON body. Requests are not signed. The permissions of the socket's file decide who can open it, and
 * every process that can is the operator.
 */

import type { Caller, Service } from '@lockholm/base/aws/call';
import { ServiceError } from '@lockholm/base/errors';
import type { AccountId, Region } from '@lockholm/base/ids';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { JournalError } from '../audit/contract.ts';
import type { Authenticated, Authenticator } from '../auth/authenticator.ts';
import { StoreError } from '../database/contract.ts';
import { statusOf } from './errors.ts';
import { jsonRoute } from './json/route.ts';
import type { Protocol, Reply, Route } from './protocol.ts';
import { bindOperations } from './services.ts';

const CONTENT_TYPE = 'application/json';

/** Returns the caller for operator commands. `uid` is the only user besides root who can open the socket. */
export const operatorCaller = (uid: number, account: AccountId): Caller =>
  Object.freeze({
    type: 'Operator',
    account,
    arn: `operator:${uid}`,
    principalId: `operator:${uid}`,
  });

/** Treats every request as coming from `caller`, so it MUST be served only on the operator's socket. */
export class OperatorJson implements Protocol {
  readonly authenticator: Authenticator;
  readonly #routes = new Map<string, Route>();

  /** `region` is recorded in the audit log entries of operator commands. */
  constructor(service: Service, caller: Caller, region: Region) {
    const authenticated: Authenticated = { caller, region };
    this.authenticator = { authenticate: () => authenticated };
    for (const bound of bindOperations(service)) {
      this.#routes.set(`/${bound.operation.name}`, jsonRoute(bound, CONTENT_TYPE, Number.POSITIVE_INFINITY));
    }
  }

  route(head: HttpHead): Route | ServiceError | undefined {
    if (head.method !== 'POST') return undefined;
    return (
      this.#routes.get(head.path) ??
      new ServiceError('UnknownOperationException', `There is no operation ${head.path.slice(1, 65)}.`)
    );
  }

  errorReply(error: ServiceError): Reply {
    const message = writeFailureMessage(error.cause) ?? error.wireMessage ?? error.code;
    const body = JSON.stringify({ code: error.code, message });
    return { status: statusOf(error), contentType: CONTENT_TYPE, body };
  }
}

/**
 * Returns the details of a full disk or corrupt data. Only operators see them, because only operators can fix
 * the cause.
 */
function writeFailureMessage(cause: unknown): string | undefined {
  if (cause instanceof JournalError && cause.code === 'corrupt') return cause.message;
  if (cause instanceof JournalError)
    return `${cause.message} Until then all commands fail, even read-only ones, because they cannot be recorded.`;
  if (cause instanceof StoreError && cause.code === 'corrupt')
    return `${cause.message}. For the next step, run: lockholm status`;
  return cause instanceof StoreError && cause.code === 'full' ? cause.message : undefined;
}
