/**
 * Formats the list of data that depends on a KMS key. `lockholm key delete` and the console both show this
 * text.
 */

import type { KeyDependent, ListKeyDependentsResponse } from './shapes/lockholm.ts';

const count = (n: number, noun: string): string => `${n.toLocaleString('en')} ${noun}${n === 1 ? '' : 's'}`;

/** Describes which data of the resource needs the key. */
export function dependencyOf({ Kind, Objects, HasUploads, IsDefault, IsAttached }: KeyDependent): string {
  if (Kind === 'xks-proxy') return 'All data that AWS, or another caller of the proxy, keeps under the key';
  if (Kind !== 'bucket')
    return `All content${IsAttached ? '. It is attached, and stays readable until it is detached or the server restarts.' : ''}`;
  return [
    Objects && count(Objects, 'object'),
    HasUploads && 'unfinished uploads',
    IsDefault && 'default encryption',
  ]
    .filter(Boolean)
    .join(', ');
}

/** Returns the notes that are shown below the list of dependents. */
export const notesOf = ({
  Dependents,
  Omitted,
  IsVolumeDefault,
  Ciphertexts,
  OtherAccounts,
}: ListKeyDependentsResponse): readonly string[] =>
  [
    Dependents.length === 0 && 'No bucket, volume or snapshot of this account needs this key.',
    Omitted > 0 && `The list omits ${count(Omitted, 'more resource')}.`,
    IsVolumeDefault && 'It is the default key of new volumes.',
    OtherAccounts.length > 0 &&
      `Other accounts have used it, and their data is not listed: ${OtherAccounts.join(', ')}.`,
    Ciphertexts > 0 && `The log records ${count(Ciphertexts, 'ciphertext')} under this key.`,
    'Data that applications have encrypted and stored themselves cannot be listed, nor can that of other accounts.',
  ].filter((note) => note !== false);
