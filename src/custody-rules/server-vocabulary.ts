/**
 * The names and assumptions that the collector writes into its facts, and the functions that recognise them.
 * Commands load this file to print a report, so it imports nothing of the server.
 */

import { quoteForShell } from '@lockholm/base/text/printable';
import { isAssumed } from './basis.ts';
import type { Fact, FactOf } from './facts.ts';
import { deviceName } from './names.ts';

/** The kinds of thing that a custody question can be about. */
export const subjectKinds = [
  'key',
  'bucket',
  'object',
  's3-root',
  'hsm-cluster',
  'hsm-key',
  'volume',
  'snapshot',
  'resource',
] as const;

export type SubjectKind = (typeof subjectKinds)[number];

/** The party that stands for an attacker with a stolen server. */
export const DISK_ATTACKER = 'attacker-with-disk';

/** The party that stands for an attacker with a stolen backup. */
export const BACKUP_ATTACKER = 'attacker-with-backup';

/** The party that stands for those who seize machines and backups for a government. */
export const SEIZING_PARTY = 'an officer with a search warrant';

/** Two kinds of place that a machine's administrators can read, but that are not stolen with the machine. */
export const KEPT_COPY = 'kept copy';

export const REMOTE_SERVICE = 'remote service';

/** The command that ends a thief's access to an account. */
export const SECURE_ACCOUNT = 'lockholm account secure';

/** An answer's assumption about a PKCS#11 token that is declared to be hardware. */
export const HARDWARE_ASSUMPTION =
  'the key was generated in the declared hardware, which stays where it is, and whose PIN cannot extract a key or make a backup';

/** Returns the place name of the token that stores the secret, or undefined if no token does. */
export const deviceWith = (stored: readonly FactOf<'stored'>[], secret: string): string | undefined =>
  stored.find((fact) => fact.secret === secret && fact.place.startsWith(deviceName('')))?.place;

/** Whether the fact holds only because files are stored together. */
export const isFromColocatedFiles = ({ basis }: Fact): boolean => isAssumed(basis, 'files-together');

/** Whether the fact is the assumption that a place has an earlier seal, which opens without shares. */
export const isAssumedSeal = ({ basis }: Fact): boolean => isAssumed(basis, 'earlier-seal');

/** Whether the fact is the assumption that the owner has the only original of an imported key. */
export const isImportersOnly = ({ basis }: Fact): boolean => isAssumed(basis, 'importer-only');

/** Whether the seal's slot with this ID needs a quorum of share holders. */
export const isQuorum = (slot: string): boolean => slot.startsWith('quorum');

/** Returns the command that declares a key host. `provider` is the name of a hosting company, or `nobody`. */
export const declareKeyHost = (host: string, provider: string): string =>
  `lockholm custody declare --machine ${quoteForShell(host)} --provider ${provider}`;
