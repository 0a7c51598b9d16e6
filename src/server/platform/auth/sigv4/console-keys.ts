/** Signatures with the keys of the console's sign-in links and sessions. */
import { createHmac, createSecretKey, type KeyObject } from 'node:crypto';
import type { HttpHead } from '../../../../base/net/http-head.ts';
import type { ConsoleSessions } from '../console-sessions.ts';
import { unrecognized } from '../signature-errors.ts';
import type { Credential } from './authorization.ts';
import type { SigningKey } from './signing-keys.ts';

/** The session token that marks such a key. It is no secret. */
export const CONSOLE_TOKEN = 'console';

/** Rejects with ServiceError if the key has ended. The key of a link signs only the call that redeems it. */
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
