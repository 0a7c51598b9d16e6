/**
 * The limits of the custody report: what its model does not consider. Every "No" and "Only through" is shown
 * with one sentence from here, which links to the list in the guide.
 */

import type { PartyGroup } from '@lockholm/base/aws/shapes/lockholm';

/** The known limits. The section "Limitations" of docs/audit/custody-report.md has the same sentences. */
export const limits: readonly string[] = [
  'Users’ computers are not considered. Anyone who controls one can read what its user can read.',
  'Applications and their access keys are not considered. Anyone who runs, hosts or breaks into an application can read what it can read.',
  'Secrets that people keep, such as access keys, passwords and shares, count only where the server or a declaration places them. People can also be deceived, bribed or searched.',
  'Data that has been read cannot be taken back. No answer covers copies that a client or a former proxy made, or that you gave to others, for example through a presigned URL.',
  'Copies that the server has no record of are not considered, such as snapshots of its disk or backups that were made by other means.',
  'Impersonation of the server is not considered. A stolen or seized disk has the server’s TLS key, and with --tls auto the key of its CA. Whoever can also redirect your clients then receives their uploads, until the clients stop trusting that key.',
  'The answers about a government cover its own legal orders, and the seizure of backups and of machines that are switched off. Governments also obtain data through each other’s courts. A government that breaks in, or seizes a running server, counts as an attacker with root.',
  'The answers assume that the declared facts are true and complete, and that the software and hardware have no backdoor or exploitable flaw.',
  'The operator’s server computes the answers. They do not protect a tenant from an operator who has modified the server.',
  'The answers say what is technically possible, not what is lawful or likely. They are not legal advice, and not a finding that a supplementary measure is effective.',
];

/** The link that follows each sentence in plain text. A page links to its own copy of the list instead. */
export const ALL_LIMITS = 'Limits: docs/audit/custody-report.md#limitations';

const CLIENTS = 'users’ computers, applications and their access keys';

/** The omissions that matter most for each kind of party. */
const omissions: Readonly<Record<PartyGroup, string>> = {
  provider: 'applications and access keys that this party hosts or keeps, and data that it has already seen',
  government: `${CLIENTS}, secrets that people keep, data that a proxy or another company has already seen, and requests to other governments`,
  'root-attacker': `attacks on ${CLIENTS}`,
  'stolen-server':
    'unrecorded copies of the disks, secrets that people keep, and impersonation of the server with its TLS keys',
  'external-principals':
    'leaked access keys, presigned URLs, and attacks on users’ computers or applications',
  yours: 'secrets that your people share or have copied',
};

/** Returns the sentence that accompanies a "No" or an "Only through" about one party. */
export const limitOf = (group: PartyGroup): string => `Not considered: ${omissions[group]}. ${ALL_LIMITS}`;

/** The sentence that accompanies a table, once for all of its answers. */
export const TABLE_OMISSIONS =
  '"No" and "Only through" do not consider users’ computers, applications, or secrets that people keep.';

/** The same for a table whose cells have other words. */
export const TABLE_CONDITIONS = `Not considered: users’ computers, applications, and secrets that people keep. ${ALL_LIMITS}`;

export const TABLE_LIMIT = `${TABLE_OMISSIONS} ${ALL_LIMITS}`;
