/** The key that signs checkpoints: docs/internals/formats/log-tree.md, "The log's key". */
import { createPrivateKey, createPublicKey, hkdfSync, type KeyObject, sign } from 'node:crypto';
import {
  checkpointText,
  parseCheckpoint,
  statementMessage,
  statementPurposes,
} from '../../base/tlog/checkpoint.ts';
import type { Domain } from './domain.ts';
import type { Handlers } from './lanes/lane.ts';
import { EngineError } from './protocol/messages.ts';

/** RFC 8410, section 7: an Ed25519 key in PKCS #8, up to its seed. */
const PKCS8_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex');

/**
 * No rotation replaces the key of material ids. HKDF's extraction separates the seed from the ids, which
 * tenants see.
 */
export function deriveLogKey(materialIdKey: KeyObject): KeyObject {
  const seed = Buffer.from(hkdfSync('sha256', materialIdKey, 'lockholm/log-key/1', '', 32));
  const der = Buffer.concat([PKCS8_PREFIX, seed]);
  const key = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' });
  for (const secret of [seed, der]) secret.fill(0);
  return key;
}

/** The engine builds each message itself, so the key signs nothing else. */
export const logKeyUses = (domain: Domain): Handlers<'signCheckpoint' | 'signStatement'> => ({
  signCheckpoint({ origin, size, root }) {
    const key = deriveLogKey(domain.state.materialIdKey);
    const text = checkpointText({ origin, size, root: Buffer.from(root) });
    try {
      parseCheckpoint(text);
    } catch {
      throw new EngineError('refused', 'the checkpoint is malformed');
    }
    const publicKey = createPublicKey(key).export({ format: 'der', type: 'spki' }).subarray(-32);
    return { signature: sign(null, Buffer.from(text), key), publicKey };
  },
  signStatement({ purpose, digest }) {
    const key = deriveLogKey(domain.state.materialIdKey);
    const known = statementPurposes.find((each) => each === purpose);
    if (known === undefined || digest.length !== 32)
      throw new EngineError('refused', 'the statement is malformed');
    return { signature: sign(null, statementMessage(known, digest), key) };
  },
});
