/** Formats the warning about a KMS key at risk, for the server's status, the custody report and the CLI. */

import { counted } from '../text/counted.ts';
import type { KeyAtRisk, StoredData } from './shapes/lockholm.ts';

const minuteOf = (time: number): string =>
  `${new Date(time).toISOString().slice(0, 16).replace('T', ' ')} UTC`;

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
    ...StoredData.Dependents.map(
      ({ Kind, Name, Objects }) =>
        `${Kind} ${Name}${Objects ? ` (${counted(Objects, 'object', 'objects')})` : ''}`,
    ),
    StoredData.Omitted > 0 && counted(StoredData.Omitted, 'more resource', 'more resources'),
    StoredData.InOtherAccounts && 'data of other accounts',
    StoredData.IsIncomplete && 'possibly data that could not be checked',
    LastAttempt !== undefined && `callers (last attempt at ${minuteOf(LastAttempt)})`,
  ];
  return `${key} ${lossOf(risk, now)}. It is needed by: ${needs.filter(Boolean).join(', ')}.`;
}

function lossOf({ Cause, Date: date, KeyMaterialId = '' }: KeyAtRisk, now: number): string {
  if (date === undefined) return 'will be deleted after its replicas';
  if (Cause === 'deletion')
    return `${date > now ? 'will be deleted' : 'became due for deletion'} at ${minuteOf(date)}`;
  const verb = date > now ? 'expires' : 'expired';
  return `has imported material (${KeyMaterialId.slice(0, 8)}) that ${verb} at ${minuteOf(date)}`;
}
