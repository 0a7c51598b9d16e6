import type { Disk } from '@lockholm/ebs';
import type { Collected } from '../../collect/index.ts';
import { keyStateNow } from '../../collect/state.ts';
import type { FoundSubject } from '../../collect/subjects.ts';
import { diskStates } from '../model/report.ts';

/** Returns the state that the report shows for a volume or snapshot. */
export function diskState(
  { kind, attachment, sharedWith, dataKey }: Disk,
  { keys }: FoundSubject,
  { holdings }: Collected,
  now: number,
  hasUnusableKey: boolean,
): string {
  if (kind === 'snapshot') return sharedWith.length > 0 ? diskStates.shared : 'private';
  if (attachment === undefined) return 'detached';
  return dataKey && (hasUnusableKey || keys.some((key) => keyStateNow(key, now, holdings) !== 'Enabled'))
    ? diskStates.outlivesKey
    : 'attached';
}
