import type { PersonVia } from './shapes/lockholm.ts';

/**
 * Returns the words that precede a person's name where the CLI and the console show an audit event. `via` is
 * how the caller's credentials derive from that person's sign-in.
 */
export const personLabel = (via: PersonVia | undefined): string =>
  via === 'sign-in' ? 'signed in as' : 'access key created by';
