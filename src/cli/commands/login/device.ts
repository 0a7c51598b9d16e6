/**
 * Signs in at an identity provider with the OAuth device flow (RFC 8628), in which the user enters a code in
 * a browser on another machine.
 */

import { printable } from '@lockholm/base/text/printable';
import * as client from 'openid-client';
import { Failure } from '../../terminal/failure.ts';
import { printNotice } from '../../terminal/output.ts';
import { type Connection, createProof, runFlow } from './provider.ts';
import type { Tokens } from './state.ts';

/** Runs the device flow, and returns the OpenID Connect tokens. Rejects with a Failure. */
export const signInWithCode = (connection: Connection): Promise<Tokens> =>
  runFlow(connection, async (scope) => {
    const { issuer, device_authorization_endpoint: endpoint } = connection.serverMetadata();
    if (endpoint === undefined)
      throw new Failure(`${issuer} offers no sign-in with a code: leave out --device.`);
    // Send PKCE parameters in this flow too, because Keycloak demands them for a client that must use PKCE.
    // Other providers ignore them.
    const { verifier, challenge } = await createProof();
    const started = await client.initiateDeviceAuthorization(connection, { scope, ...challenge });
    printNotice(
      `Open ${printable(started.verification_uri)} and enter the code ${printable(started.user_code)}`,
    );
    const signal = AbortSignal.timeout(started.expires_in * 1000);
    return client
      .pollDeviceAuthorizationGrant(connection, started, { code_verifier: verifier }, { signal })
      .catch((error: unknown) => {
        throw signal.aborted ? new Failure('The code has expired: run the command again.') : error;
      });
  });
