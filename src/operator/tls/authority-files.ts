/** The paths of the local certificate authority's files in a data folder (local-authority.ts). */
import { join } from 'node:path';

export const authorityPath = (data: string): string => join(data, 'tls', 'ca.pem');
export const authorityKeyPath = (data: string): string => join(data, 'tls', 'ca.key');
