/** The texts with which the CLI and the web console present the result of ListAccess. */
import type { AccessEntry } from './shapes/lockholm.ts';

export const howOf = ({ Through, Grant }: AccessEntry): string =>
  [...Through, ...(Grant ? ['by a grant'] : [])].join(', then ') || 'directly';

export const conditionsOf = ({ Conditions }: AccessEntry): string => Conditions.join('; ') || 'none';

export const TRUNCATED_ACCESS =
  'This list is incomplete, because the search reached its limit. For the whole list, ask the operator to run lockholm policy who-can.';
