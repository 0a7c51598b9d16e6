/**
 * Builds the `lockholm custody declare` commands that advice and notes suggest. Words in capitals are
 * placeholders.
 */

import { quoteForShell } from '@lockholm/base/text/printable';
import { TLS_ENDPOINT } from '@lockholm/custody-rules/names';

/** Returns the command with these options. */
export const declareCommand = (...options: readonly string[]): string =>
  ['lockholm custody declare', ...options.map(quoteForShell)].join(' ');

/** Returns the command that declares a party's jurisdiction. */
export const declareJurisdiction = (party: string): string =>
  declareCommand('--jurisdiction', `${party}=COUNTRY`);

/** Returns the command that declares who runs an OIDC issuer. */
export const declareIssuer = (issuer: string): string => declareCommand('--issuer', `https://${issuer}=NAME`);

/** The command that declares who runs a proxy that terminates TLS. */
export const DECLARE_TLS_ENDPOINT = declareCommand('--role', `NAME=${TLS_ENDPOINT}`);

/** Returns the command that declares the only outside holder of a material. */
export const soleHolderAdvice = (material: string, party = 'NAME'): string =>
  declareCommand('--only-copy', `${material}=${party}`);
