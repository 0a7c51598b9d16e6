/** The paths of the local certificate authority's files in a data folder (local-authority.ts). */
import { join } from 'node:path';

export const authorityPath = (data: string): string => join(data, 'tls', 'ca.pem');
export const authorityKeyPath = (data: string): string => join(data, 'tls', 'ca.key');

/** The certificate of a CA that has signed nothing, for the profile of a server without TLS. */
export const unusedAuthorityPath = (data: string): string => join(data, 'trust-nothing.pem');

/** The operator's choice in `lockholm admin ca`, which the server applies at its next start. */
export type AuthorityChoice = 'restore' | 'replace';
/** The file with the choice, in one line. It exists until a start has carried the choice out. */
export const authorityChoicePath = (data: string): string => join(data, 'ca-choice');
