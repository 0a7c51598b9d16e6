/**
 * The request handlers of the fast lane, one of the two engine processes that hold key material. This lane
 * does symmetric cryptography and authenticates database rows. Every handler is synchronous.
 * protocol/messages.ts documents the requests.
 *
 * A *token* is a stored, encrypted secret, and its *binding* states what the secret belongs to. The *domain
 * state* has the server's internal keys, such as the row key that authenticates database rows.
 */
import { createSecretKey } from 'node:crypto';
import { randomBytes } from '@lockholm/base/crypto/random';
import { requireAccessKey } from '../algorithms/access-key/rule.ts';
import { sessionSecret } from '../algorithms/access-key/session.ts';
import { isSignatureV2Valid } from '../algorithms/access-key/signature-v2.ts';
import { deriveSigningKey } from '../algorithms/access-key/signing-key.ts';
import { hmacUses } from '../algorithms/hmac/use.ts';
import { envelope, plaintextFor } from '../algorithms/recipient/envelope.ts';
import { DATA_KEY_SIZE, unwrapDataKey, wrapDataKey } from '../algorithms/s3-root/data-key.ts';
import { symmetricUses } from '../algorithms/symmetric/use.ts';
import type { Domain } from '../domain.ts';
import type { Handlers } from '../handlers.ts';
import { OpenedTokens, type OpenToken } from '../opened-tokens.ts';
import type { MessagesOf } from '../protocol/messages.ts';
import { generateRandom } from '../random.ts';
import { rowIsAuthentic, rowMac, writerKey } from '../rows.ts';

/** The size in bytes of the nonce of a wrapped S3 data key. */
const DATA_KEY_NONCE = 16;

/**
 * Returns the handlers of the fast lane. Those that need the domain state throw `sealed` until it is loaded.
 */
export function fastLane(
  domain: Domain,
  opened: OpenedTokens = new OpenedTokens(),
): Handlers<MessagesOf<'fast'>> {
  const open: OpenToken = ({ token, binding }) => opened.open(domain.state, token, binding);
  const openSession = (keyId: number, claims: Uint8Array) => {
    const secret = sessionSecret(domain.state.sessionKeys, keyId, claims);
    const key = createSecretKey(secret);
    secret.fill(0);
    return key;
  };
  return {
    ...symmetricUses(open),
    ...hmacUses(open),
    random: ({ length, recipient }) => ({ value: plaintextFor(recipient, generateRandom(length)) }),
    envelope: ({ recipient, plaintext }) => ({ envelope: envelope(recipient, Buffer.from(plaintext)) }),
    authenticateRows: ({ rows }) => ({ macs: rows.map((row) => rowMac(domain.state.rowKey, row)) }),
    verifyRows: ({ rows }) => ({
      valid: rows.map((row) => {
        const { rowKey, formerRowKey } = domain.state;
        return (
          rowIsAuthentic(rowKey, row, row.mac) ||
          (formerRowKey !== undefined && rowIsAuthentic(formerRowKey, row, row.mac))
        );
      }),
    }),
    writerKeys({ name }) {
      const { rowKey, formerRowKey } = domain.state;
      return { keys: [rowKey, ...(formerRowKey ? [formerRowKey] : [])].map((key) => writerKey(key, name)) };
    },
    signingKey(request) {
      const key = open(request);
      requireAccessKey(key.binding);
      return { key: deriveSigningKey(key.secret, request) };
    },
    sessionSecret({ keyId, claims }) {
      const secret = sessionSecret(domain.state.sessionKeys, keyId, claims);
      const text = secret.toString('ascii');
      secret.fill(0);
      return { secret: text };
    },
    sessionSigningKey: (request) => ({
      key: deriveSigningKey(openSession(request.keyId, request.claims), request),
    }),
    verifySignatureV2(request) {
      const key = open(request);
      requireAccessKey(key.binding);
      return { valid: isSignatureV2Valid(key.secret, request.message, request.signature) };
    },
    verifySessionSignatureV2: ({ keyId, claims, message, signature }) => ({
      valid: isSignatureV2Valid(openSession(keyId, claims), message, signature),
    }),
    generateS3DataKey(request) {
      const plaintext = randomBytes(DATA_KEY_SIZE);
      const wrapped = wrapDataKey(open(request), randomBytes(DATA_KEY_NONCE), plaintext, request.context);
      return { plaintext, wrapped };
    },
    unwrapS3DataKey: (request) => ({
      plaintext: unwrapDataKey(open(request), request.wrapped, request.context),
    }),
    forgetAll() {
      opened.clear();
      return {};
    },
    forget({ token }) {
      opened.forget(token);
      return {};
    },
  };
}
