/** Validates the key spec, usage and origin of CreateKey. */
import { type KeyKind, type KeySpecProperties, keyKind, keySpecs } from '@lockholm/base/aws/key-specs';
import type { KeySpec, KeyUsageType, OriginType } from '@lockholm/base/aws/shapes/kms';
import { unsupported, validationError } from '../errors.ts';

/**
 * Returns the spec and usage of a new key. Throws ValidationException where AWS does, and
 * UnsupportedOperationException for a spec that Lockholm lacks.
 */
export function requireKind(spec: KeySpec, usage: KeyUsageType | undefined): KeyKind {
  if (usage === undefined && spec !== 'SYMMETRIC_DEFAULT')
    throw validationError(
      'You must specify a KeyUsage value for all KMS keys except for symmetric encryption keys.',
    );
  const wanted = usage ?? 'ENCRYPT_DECRYPT';
  if (!Object.hasOwn(keySpecs[spec].algorithms, wanted))
    throw validationError(`KeyUsage ${wanted} is not compatible with KeySpec ${spec}`);
  const kind = keyKind(spec, wanted);
  if (kind === undefined) throw unsupported(`Keys of spec ${spec} are not supported yet.`);
  return kind;
}

/**
 * Throws UnsupportedOperationException if the spec does not allow this origin, or if a multi-Region key is
 * requested and the spec does not allow that.
 */
export function requireSpecOrigin(spec: KeySpec, origin: OriginType, multiRegion: boolean): void {
  const row: KeySpecProperties = keySpecs[spec];
  if (!row.origins.includes(origin))
    throw unsupported(`Keys of spec ${spec} cannot have the origin ${origin}.`);
  if (multiRegion && !row.multiRegion) throw unsupported(`Keys of spec ${spec} cannot be multi-Region keys.`);
}
