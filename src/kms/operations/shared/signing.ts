/** Validates the message of Sign and Verify, in the same order as AWS. */
import type { SignRequest } from '@lockholm/base/aws/shapes/kms';
import { messageSize } from '@lockholm/base/aws/signing-algorithms';
import { validationError } from '../../errors.ts';
import type { KeyRecord } from '../../model/key.ts';

type SigningParameters = Pick<SignRequest, 'Message' | 'MessageType' | 'SigningAlgorithm'>;

/**
 * Returns the engine's input, or throws ValidationException. The caller has checked that the key has the
 * algorithm.
 */
export function signingInput({ keySpec }: KeyRecord, asked: SigningParameters) {
  const { Message: message, MessageType: type = 'RAW', SigningAlgorithm: algorithm } = asked;
  const size = messageSize(algorithm, type);
  if (size === undefined) {
    const incompatible = namesAlgorithm(keySpec) ? `algorithm ${algorithm}` : `key spec ${keySpec}`;
    throw validationError(`Message type ${type} is incompatible with ${incompatible}.`);
  }
  if (size !== 'any' && message.length !== size)
    throw validationError(`Digest is invalid length for algorithm ${algorithm}.`);
  return { algorithm, type, message } as const;
}

/**
 * Whether AWS's error for a wrong message type names the algorithm instead of the key spec. It does so only
 * for Ed25519 keys, whose two algorithms accept different message types.
 */
const namesAlgorithm = (spec: KeyRecord['keySpec']): boolean => spec === 'ECC_NIST_EDWARDS25519';
