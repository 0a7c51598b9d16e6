/**
 * The bridge's PKCS #11 functions for sessions and login (PKCS #11 v3.1, section 5.6). The bridge forwards an
 * application's calls to an HSM cluster. Each function is defined with its number in p11-kit's RPC protocol.
 */
import { PASSWORD, USER_NAME } from '@lockholm/keys/hsm/protocol/values';
import { CKF, CKU_USER } from '@lockholm/keys/pkcs11/constants';
import type { Credentials } from '../cluster.ts';
import { CallError } from '../errors.ts';
import { input, number } from '../rpc/values.ts';
import { changingLogin, define, inSession } from './define.ts';
import { requireSlot, SLOT } from './token.ts';

const CKU_SO = 0;
const CKU_CONTEXT_SPECIFIC = 2;
const CKS = {
  RO_PUBLIC_SESSION: 0,
  RO_USER_FUNCTIONS: 1,
  RW_PUBLIC_SESSION: 2,
  RW_USER_FUNCTIONS: 3,
} as const;

function parsePin(pin: Buffer): Credentials {
  const text = pin.toString('latin1');
  const colon = text.indexOf(':');
  const user = text.slice(0, Math.max(0, colon));
  const password = text.slice(colon + 1);
  if (USER_NAME.test(user) && PASSWORD.test(password)) return { user, password };
  throw new CallError('CKR_PIN_INCORRECT', 'the PIN must be USER:PASSWORD of a crypto user');
}

export const sessionFunctions = {
  C_OpenSession: define(10, [number, number], [number], (application, slot, flags) => {
    requireSlot(slot);
    if ((flags & CKF.SERIAL_SESSION) === 0) throw new CallError('CKR_SESSION_PARALLEL_NOT_SUPPORTED');
    return [application.openSession((flags & CKF.RW_SESSION) !== 0)];
  }),

  C_CloseSession: changingLogin(
    inSession(11, [], [], (session) => session.application.closeSession(session)),
  ),

  C_CloseAllSessions: changingLogin(
    define(12, [number], [], (application, slot) => {
      requireSlot(slot);
      application.closeAllSessions();
    }),
  ),

  C_GetSessionInfo: inSession(13, [], [number, number, number, number], ({ application, canWrite }) => {
    const state =
      CKS[`${canWrite ? 'RW' : 'RO'}_${application.isLoggedIn ? 'USER_FUNCTIONS' : 'PUBLIC_SESSION'}`];
    return [SLOT, state, CKF.SERIAL_SESSION | (canWrite ? CKF.RW_SESSION : 0), 0];
  }),

  C_Login: changingLogin(
    inSession(18, [number, input], [], ({ application }, userType, pin) => {
      if (userType === CKU_CONTEXT_SPECIFIC) throw new CallError('CKR_OPERATION_NOT_INITIALIZED');
      if (userType === CKU_SO && application.isLoggedIn)
        throw new CallError('CKR_USER_ANOTHER_ALREADY_LOGGED_IN');
      if (userType !== CKU_USER)
        throw new CallError('CKR_USER_TYPE_INVALID', 'administrators use the commands of lockholm hsm');
      if (application.isLoggedIn) throw new CallError('CKR_USER_ALREADY_LOGGED_IN');
      return application.login(parsePin(pin));
    }),
  ),

  C_Logout: changingLogin(
    inSession(19, [], [], ({ application }) => {
      if (!application.isLoggedIn) throw new CallError('CKR_USER_NOT_LOGGED_IN');
      application.logout();
    }),
  ),
};
