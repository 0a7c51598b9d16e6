/** Formats the warning about a KMS key at risk, for the server's status, the custody report and the CLI. */

import { counted } from '../text/counted.ts';
import type { KeyAtRisk, KeyDependent, StoredData } from './shapes/lockholm.ts';

const minuteOf = (time: number): string =>
  `${new Date(time).toISOString().slice(0, 16).replace('T', ' ')} UTC`;

export const UNCHECKED_RESOURCES =
  'The keys of some buckets or volumes could not be checked. If that persists, tell the operator.';

/** Returns whether stored data depends on a key. */
export function hasStoredData(data: StoredData | undefined): 'yes' | 'no' | 'unknown' {
  if (data === undefined) return 'unknown';
  if (data.Dependents.length > 0 || data.InOtherAccounts) return 'yes';
  return data.IsIncomplete ? 'unknown' : 'no';
}

/** Returns the sentences that say what happens to the key, when, and what needs the key. */
export function describeRisk(risk: KeyAtRisk, now: number): string {
  const { KeyArn, Aliases, StoredData, LastAttempt } = risk;
  const key = Aliases.length === 0 ? KeyArn : `${Aliases[0]} (${KeyArn})`;
  const needs = [
    ...StoredData.Dependents.map(describeDependent),
    StoredData.Omitted > 0 && counted(StoredData.Omitted, 'more resource', 'more resources'),
    StoredData.InOtherAccounts && 'data of other accounts',
    StoredData.IsIncomplete && 'possibly data that could not be checked',
    LastAttempt !== undefined && `callers (last attempt at ${minuteOf(LastAttempt)})`,
  ];
  return `${key} ${lossOf(risk, now)}. It is needed by: ${needs.filter(Boolean).join(', ')}.`;
}

function describeDependent({ Kind, Name, Objects, IsDefault }: KeyDependent): string {
  if (Kind === 'volume-default') return `new volumes in ${Name} (default key)`;
  const uses = [Objects && counted(Objects, 'object', 'objects'), IsDefault && 'default key'].filter(Boolean);
  return `${Kind} ${Name}${uses.length > 0 ? ` (${uses.join(', ')})` : ''}`;
}

/** Returns what an account can do about the loss of another account's key. */
export function foreignKeyAdvice({ KeyArn, Cause }: KeyAtRisk): string {
  const advice = {
    deletion:
      'Your data cannot be read while the key is pending deletion. Ask that account to cancel the deletion and enable the key. You can then move your data to another key.',
    expiry:
      'Ask that account to import the material again. Your data can be read, and moved to another key, only while the material has not expired.',
  };
  return `The key belongs to account ${KeyArn.split(':')[4]}. ${advice[Cause]}`;
}

function lossOf({ Cause, Date: date, KeyMaterialId }: KeyAtRisk, now: number): string {
  if (date === undefined) return 'will be deleted after its replicas';
  if (Cause === 'deletion')
    return `${date > now ? 'will be deleted' : 'became due for deletion'} at ${minuteOf(date)}`;
  const verb = date > now ? 'expires' : 'expired';
  const material = KeyMaterialId === undefined ? '' : ` (${KeyMaterialId.slice(0, 8)})`;
  return `has imported material${material} that ${verb} at ${minuteOf(date)}`;
}
