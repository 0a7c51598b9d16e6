import { FIRST_ACCOUNT } from '../../src/base/ids.ts';
import type { SignInSettings } from '../../src/platform/service/platform.ts';

/** The settings of a server without SSO. */
export const NO_SIGN_IN: SignInSettings = {
  signIn: null,
  signInClient: null,
  signInSecret: null,
  signInClaim: 'email',
  signInAccount: FIRST_ACCOUNT,
  signInCa: null,
  issuerKeyHosts: [],
};
