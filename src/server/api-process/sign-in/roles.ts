/**
 * Serves the call with which a client with an ID token finds its roles. AWS has no such operation, so it has
 * a path of its own. This protocol MUST come before S3's, or the owner of a bucket could answer in its place.
 */
import type { Call, Operation } from '@lockholm/base/aws/call';
import { structure } from '@lockholm/base/aws/operator-shapes';
import { ServiceError, validationError } from '@lockholm/base/errors';
import { assertDefined, parseAccountId } from '@lockholm/base/ids';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { findAssumableRoles, type StartedSts } from '@lockholm/iam/sts';
import { statusOf } from '@lockholm/platform/api/errors';
import type { BufferedRoute, Protocol, Reply } from '@lockholm/platform/api/protocol';
import { bindOperation } from '@lockholm/platform/api/services';
import { ROLES_PATH, type Roles } from './documents.ts';

const NAME = 'ListSignInRoles';
const BEARER = 'bearer ';
/** The maximum size of the body, which is ignored. */
const BODY_LIMIT = 1024;

/**
 * The error for an ID token that no role trusts. With some identity providers, any person can get a token. So
 * this counts as a refused call, for which the audit log has a rate limit. The client still gets the empty
 * list.
 */
class NoRole extends ServiceError {
  readonly answer: Roles;

  constructor(answer: Roles) {
    super('AccessDeniedException', 'No role of the account trusts this person.');
    this.answer = answer;
  }
}

export function rolesProtocol(sts: StartedSts): Protocol {
  const operations = new Map([[NAME, listRoles(sts)]]);
  const route: BufferedRoute = {
    streamed: false,
    bound: bindOperation({ name: 'sts', eventSource: 'sts.amazonaws.com', operations }, NAME),
    bodyLimit: BODY_LIMIT,
    decode: () => ({}),
    encode: (roles) => reply(200, roles),
  };
  const wrongMethod = () => new ServiceError('UnknownOperationException', `Use POST ${ROLES_PATH}`);
  return {
    authenticator: { authenticate: (head) => authenticate(sts, head) },
    route: ({ path, method }) =>
      path !== ROLES_PATH ? undefined : method === 'POST' ? route : wrongMethod(),
    errorReply: (error) =>
      error instanceof NoRole
        ? reply(200, error.answer)
        : reply(statusOf(error), { code: error.code, message: error.wireMessage }),
  };
}

function authenticate({ verifier, live }: StartedSts, head: HttpHead) {
  const account = parseAccountId(
    new URLSearchParams(head.query).get('account') ?? live.current.signInAccount,
  );
  if (account === undefined) throw validationError('An account has 12 digits.');
  const header = head.get('authorization') ?? '';
  const token = header.toLowerCase().startsWith(BEARER) ? header.slice(BEARER.length) : '';
  return verifier.authenticatePerson(token, account);
}

const listRoles = (sts: StartedSts): Operation => ({
  name: NAME,
  input: structure({}),
  output: null,
  readOnly: true,
  audit: () => null,
  async resolve(_input, call: Call<never>) {
    const { account } = call;
    const person = assertDefined(call.caller.person, 'person');
    const answer = { account, person, roles: await findAssumableRoles(sts, call, person) };
    if (answer.roles.length === 0) throw new NoRole(answer);
    const target = { action: `sts:${NAME}`, resource: '*', account, needsNoPermission: true } as const;
    return { resolved: answer, targets: [target] };
  },
  run: (_input, _call, answer) => answer,
});

const reply = (status: number, body: unknown): Reply => ({
  status,
  contentType: 'application/json',
  headers: ['Cache-Control', 'no-store'],
  body: JSON.stringify(body),
});
