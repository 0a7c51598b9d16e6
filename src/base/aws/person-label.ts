import type { PersonVia } from './shapes/lockholm.ts';

const LABELS: Readonly<Record<PersonVia, string>> = {
  'sign-in': 'signed in as',
  'access-key': 'access key created by',
  unknown: 'sign-in or access key of',
};

/**
 * Returns the words that precede a person's name where the CLI and the console show an audit event. `via` is
 * how the caller's credentials derive from that person's sign-in. A server of version 0.5.0 does not report
 * it.
 */
export const personLabel = (via: PersonVia = 'unknown'): string => LABELS[via] ?? LABELS.unknown;
