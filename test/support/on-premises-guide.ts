/** The commands of docs/kms/on-premises-hsms.md, as printed and as a tenant adapts them. */
import { blockWith } from './documents.ts';

/** Returns the guide's block with these words, without its comment. */
export const guideBlock = (words: string): string =>
  blockWith('docs/kms/on-premises-hsms.md', words).replace(/^#.*\n/, '');

/** Returns a block for a tenant with the profile `shop`, whose machine is not behind NAT. */
export const forTenant = (words: string): string =>
  guideBlock(words)
    .replace(/^lockholm log(?:in|out).*\n?/gm, '')
    .replaceAll('keys-administrators', 'shop')
    .replace(' --address OFFICE-IP', '')
    .replace(/ --recovery-folder \S+/, '')
    .trim();

/** Sets up the tenant's host, with its recovery folder in the home folder. */
export const ADD_HOST = forTenant('--recovery-folder');

/** Creates the key store `vault`, with its secrets in `folder`, and the key `papers` in that store. */
export const createStore = (folder: string): string =>
  forTenant('key-store create')
    .replace('create vault', `create vault --secrets ${folder}`)
    .replace('payroll', 'papers');
