/**
 * Specifies for every client message whether it needs the approval of a quorum of administrators. The table's
 * type requires an entry for each message, so a new message does not compile until it has a rule.
 */

import { identityFingerprint } from '../protocol/chain.ts';
import { HsmError } from '../protocol/errors.ts';
import type { MessageName, RequestOf } from '../protocol/messages.ts';
import { modes, tamperAnswers, userRoles } from '../protocol/values.ts';
import { showKey } from '../quorum/actions.ts';
import { requireAdministratorsFor, requireSpareAdministrator } from '../quorum/administrators.ts';
import type { Attempt } from '../quorum/quorum.ts';
import type { Session } from '../users/sessions.ts';
import { checkCredentials } from '../users/users.ts';
import { findWrappingKey } from './objects.ts';
import { type Hsm, valueAt } from './operation.ts';
import { checkQuorumSize } from './quorum.ts';

/**
 * The approval rule of one message.
 * - `open`: the message needs no approval.
 * - `export`: the message can export a key, and transfers.ts guards each export.
 * - A function returns what must be approved, or undefined if this request needs no approval. It is called
 *   only if the cluster has a quorum. It refuses an invalid request at once, before administrators are asked.
 */
type Guard<Request> =
  'open' | 'export' | ((request: Request, hsm: Hsm, session: Session) => Attempt | undefined);

const MAX_HSM_ID = 64;

export const guards: { readonly [N in MessageName]: Guard<RequestOf<N>> } = {
  info: 'open',
  beginUnlock: 'open',
  finishUnlock: 'open',
  activate: 'open',
  login: 'open',
  logout: 'open',
  beginCodeProof: 'open',
  finishCodeProof: 'open',

  createUser({ user, role, password }, { hsm }) {
    checkCredentials(user, password);
    if (hsm.vault.get('user', user) !== undefined)
      throw new HsmError('exists', `user ${user} already exists`);
    return withPassword('createUser', user, role, password);
  },
  deleteUser({ user }, { hsm, users }) {
    const role = valueAt(userRoles, users.get(user).role, 'role');
    if (role === 'admin') requireSpareAdministrator(hsm.vault);
    return { action: { type: 'deleteUser', user, role } };
  },
  changePassword({ user, password }, { users }, session) {
    // The handler refuses a crypto user that names another user.
    if (user === session.user || session.role !== 'admin') return undefined;
    checkCredentials(user, password);
    return withPassword('changePassword', user, users.get(user).role, password);
  },
  discardPassword(_, __, { role }) {
    if (role !== 'admin') return undefined;
    throw new HsmError('refused', 'under a quorum an administrator keeps a password, because it counts');
  },
  listUsers: 'open',

  approveMember({ hsmId, identity }) {
    if (hsmId.length > MAX_HSM_ID) throw new HsmError('refused', 'this is not the id of an HSM');
    return { action: { type: 'approveMember', hsmId, identity: identityFingerprint(identity) } };
  },
  replaceUnlockCode: () => ({ action: { type: 'replaceUnlockCode' } }),
  replaceClusterKey: () => ({ action: { type: 'replaceClusterKey' } }),
  setMode: ({ mode }) => ({ action: { type: 'setMode', mode: valueAt(modes, mode, 'mode') } }),
  setTamperAnswer: ({ answer }) => ({
    action: { type: 'setTamperAnswer', answer: valueAt(tamperAnswers, answer, 'answer') },
  }),
  listMembers: 'open',
  readAudit: 'open',
  // These messages are for administrators, but give no access to keys. An outage or an emergency must not
  // wait for a quorum.
  confirmUnlockCode: 'open',
  renewCertificate: 'open',
  setDevicePin: 'open',
  zeroize: 'open',

  setQuorum({ size }, { hsm, quorum }) {
    if (size === quorum.size) return undefined;
    checkQuorumSize(size);
    requireAdministratorsFor(hsm.vault, size);
    return { action: { type: 'setQuorum', size } };
  },
  describeQuorum: 'open',
  listRequests: 'open',
  approveRequest: 'open',

  wrapKey: 'export',
  wrapObject: 'export',
  getAttributes: 'export',
  trustKey: (request, { hsm, keys }) => ({
    action: {
      type: 'trustKey',
      key: showKey(hsm.vault, findWrappingKey(keys, request)),
      trusted: request.trusted,
    },
  }),

  // Managing keys. Copies and unwrapped keys stay in the HSM, and leave it only as exports.
  generateKey: 'open',
  findKeys: 'open',
  describeKey: 'open',
  deleteKey: 'open',
  shareKey: 'open',
  unshareKey: 'open',
  importPublicKey: 'open',
  unwrapKey: 'open',
  listExports: 'open',
  describeProtection: 'open',
  createObject: 'open',
  generateSecret: 'open',
  generateKeyPair: 'open',
  findObjects: 'open',
  setAttributes: 'open',
  copyObject: 'open',
  dropObjects: 'open',
  unwrapObject: 'open',

  // Using keys.
  encrypt: 'open',
  decrypt: 'open',
  random: 'open',
  kmsEncrypt: 'open',
  kmsDecrypt: 'open',
  kmsGenerateDataKey: 'open',
  kmsReEncrypt: 'open',
  checkOperation: 'open',
  sign: 'open',
  verify: 'open',
  encryptData: 'open',
  decryptData: 'open',
  deriveKey: 'open',
};

/**
 * Describes an attempt that sets a password. The approval is bound to the password only for an administrator,
 * because the user of a custom key store gets a new random password in each attempt.
 */
function withPassword(
  type: 'createUser' | 'changePassword',
  user: string,
  roleIndex: number,
  password: string,
): Attempt {
  const role = valueAt(userRoles, roleIndex, 'role');
  return { action: { type, user, role }, ...(role === 'admin' && { password }) };
}

type Handler = (request: unknown, session: Session) => unknown;

/** Returns the handler of a message behind its guard. A message that needs no guard keeps its handler. */
export function withGuard(name: MessageName, unlocked: () => Hsm, handler: Handler): Handler {
  const guard = guards[name] as Guard<unknown>;
  if (typeof guard === 'string') return handler;
  return (request, session) => {
    const hsm = unlocked();
    return hsm.quorum.guard(
      session,
      () => guard(request, hsm, session),
      () => handler(request, session),
    );
  };
}
