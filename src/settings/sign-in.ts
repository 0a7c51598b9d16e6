/** Checks the settings for single sign-on (SSO), which rows/sign-in.ts declares. */
import type { Settings } from './table.ts';

/** Returns what is wrong with the combination of these settings. */
export const signInProblems = ({ signIn, signInClient }: Settings): readonly string[] =>
  signIn !== null && signInClient === null
    ? ['sign-in needs sign-in-client, the client id at the provider']
    : [];
