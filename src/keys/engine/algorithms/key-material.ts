/**
 * Validates the binding of a KMS key's material against the table of key specs. A binding states what a
 * stored secret belongs to and what it may be used for (protocol/binding.ts).
 */

import { keyKind, supportedSpec } from '@lockholm/base/aws/key-specs';
import { parseAccountId, parseKeyId, parseRegion } from '@lockholm/base/ids';
import type { Binding } from '../protocol/binding.ts';
import { EngineError } from '../protocol/messages.ts';

/** The properties of a key spec that Lockholm supports, such as its family and size. */
export type SupportedKeySpec = NonNullable<ReturnType<typeof supportedSpec>>;

/** The prefix of a multi-Region key's id. */
const MULTI_REGION = 'mrk-';
/** The origins whose keys have material in the engine. */
const ORIGINS = ['AWS_KMS', 'EXTERNAL', 'EXTERNAL_KEY_STORE'];

/**
 * Returns the key spec for material that is about to be generated or imported. Throws `refused` if the
 * binding is invalid, already has a material id, or does not allow this origin.
 */
export function newMaterialSpec(binding: Binding, origin: 'AWS_KMS' | 'EXTERNAL'): SupportedKeySpec {
  const spec = keySpecOf(binding);
  if (binding.materialId !== '') throw new EngineError('refused', 'new material has no id yet');
  // A key in an external key store has generated material too, because data is encrypted in the engine before
  // the external key encrypts it again.
  const source = binding.origin === 'EXTERNAL_KEY_STORE' ? 'AWS_KMS' : binding.origin;
  if (source !== origin || !spec.origins.some((each) => each === binding.origin))
    throw new EngineError('refused', 'the origin does not allow this operation');
  return spec;
}

/** Returns the key spec of a binding. Throws `refused` unless it is a valid binding of key material. */
export function keySpecOf(binding: Binding): SupportedKeySpec {
  const spec = supportedSpec(binding.keySpec);
  const allowed =
    binding.kind === 'key-material' &&
    keyKind(binding.keySpec, binding.usage) !== undefined &&
    ORIGINS.includes(binding.origin) &&
    parseAccountId(binding.account) !== undefined &&
    parseKeyId(binding.keyId) !== undefined &&
    isRegionAllowed(binding);
  if (!allowed || spec === undefined) throw new EngineError('refused', 'the binding allows no such use');
  return spec;
}

/**
 * Returns whether the Region fits the key id: `*` for a multi-Region key, a specific Region for any other.
 */
export function isRegionAllowed({ keyId, region }: Pick<Binding, 'keyId' | 'region'>): boolean {
  return keyId.startsWith(MULTI_REGION) ? region === '*' : parseRegion(region) !== undefined;
}
