/** Derives the Signature Version 4 signing keys for the web console's sign-in links and sessions. */
import { createHmac, createSecretKey, type KeyObject } from 'node:crypto';
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { ConsoleSessions } from '../console-sessions.ts';
import { unrecognized } from '../signature-errors.ts';
import type { Credential } from './authorization.ts';
import type { SigningKey } from './signing-keys.ts';

/**
 * The fixed session token that marks a request as signed with a console link or session. It is not a secret.
 */
export const CONSOLE_TOKEN = 'console';

/**
 * Returns the signing key of a link or session. Rejects with ServiceError if it has ended. A link's key may
 * sign only the call that redeems the link.
 */
export async function consoleSigningKey(
  sessions: ConsoleSessions,
  { accessKeyId, date, regionText, service }: Credential,
  head: HttpHead,
): Promise<SigningKey> {
  const found = await sessions.find(accessKeyId);
  const isRedeeming = service === 'lockholm' && head.get('x-amz-target') === 'Lockholm.RedeemSignInLink';
  if (found === undefined || (found.kind === 'link' && !isRedeeming)) throw unrecognized();
  const key = [date, regionText, service, 'aws4_request'].reduce(
    (previous: KeyObject, part) => createSecretKey(createHmac('sha256', previous).update(part).digest()),
    createSecretKey(`AWS4${found.secret}`, 'utf8'),
  );
  return { key, caller: found.caller, rowMac: '' };
}
