import type { PersonVia } from './shapes/lockholm.ts';

const LABELS: Readonly<Record<PersonVia, string>> = {
  'sign-in': 'signed in as',
  'access-key': 'access key created by',
  unknown: 'sign-in or access key of',
};

/**
 * Returns the words that precede a person's name in the audit log, in the CLI and the console. A server of
 * version 0.5.0 does not report `via`.
 */
export const personLabel = (via: PersonVia = 'unknown'): string => LABELS[via] ?? LABELS.unknown;
