/**
 * Derives the SigV4 signing key from a secret access key ("Signature Version 4", "Create a signed request",
 * step "derive a signing key").
 */
import { createHmac, type KeyObject } from 'node:crypto';
import { EngineError } from '../../protocol/messages.ts';

/** The credential scope of a signature. */
export interface Scope {
  /** YYYYMMDD. */
  readonly date: string;
  readonly region: string;
  readonly service: string;
}

const DATE = /^[0-9]{8}$/;
const MAX_NAME = 64;

/** Returns the 32-byte signing key for a credential scope. Throws `refused` if the scope is malformed. */
export function deriveSigningKey(secret: KeyObject, scope: Scope): Buffer {
  const named = [scope.region, scope.service].every((name) => name.length > 0 && name.length <= MAX_NAME);
  if (!DATE.test(scope.date) || !named) throw new EngineError('refused', 'the credential scope is invalid');
  const raw = secret.export();
  let key: Buffer = Buffer.concat([Buffer.from('AWS4'), raw]);
  raw.fill(0);
  for (const step of [scope.date, scope.region, scope.service, 'aws4_request']) {
    const next = createHmac('sha256', key).update(step).digest();
    key.fill(0);
    key = next;
  }
  return key;
}
