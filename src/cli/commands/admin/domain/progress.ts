/** Formats the progress of a domain key rotation. The domain key encrypts all stored key material. */

import type { DomainDescription } from '@lockholm/seal-rotation/operations/describe-domain';

type Rotation = DomainDescription['Rotation'] & object;

/** Describes the phase and progress of a rotation in one line. */
export const rotationLine = ({ Phase, TokensReEncrypted }: Rotation): string =>
  `${phases[Phase]}; ${TokensReEncrypted} keys re-encrypted`;

const phases: Readonly<Record<Rotation['Phase'], string>> = {
  rotate: 'about to begin',
  're-encrypt': 're-encrypting what is stored',
  settle: 'waiting until nothing uses the old key',
  erase: 'erasing ciphertexts of the old key',
};

/** Describes a rotation and its failures, for `status`. */
export function rotationLines(rotation: Rotation): readonly string[] {
  const { FailedRuns } = rotation;
  const failed =
    FailedRuns === 0 ? [] : [`failed ${FailedRuns} times and will be tried again: the server log says why`];
  return [rotationLine(rotation), ...failed];
}
