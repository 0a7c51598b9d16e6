/**
 * Implements `lockholm init --machine`, which enrolls key, HSM and volume hosts before the server exists,
 * when `machine add` cannot be run yet. Each host prints a one-time code, with which the server fetches the
 * pre-shared key of that host.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isWithin } from '@lockholm/base/files/disks';
import { listOf } from '@lockholm/base/text/comma-list';
import { type HostEntry, hostsIn } from '@lockholm/settings/machine-entries';
import {
  entryFor,
  fetchKey,
  type MachineCode,
  parseCode,
  readCodes,
  withMachine,
} from '../enrollment/redeem-code.ts';
import type { Layout } from '../installation/layout.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import type { Site } from './plan.ts';
import { checkKeyHost } from './preflight.ts';
import { findServiceUser } from './service.ts';
import { makePrivate, PRIVATE, type Step } from './steps.ts';

/** The values of `--machine` and `--key-file`. */
export interface Codes {
  readonly codes: readonly MachineCode[];
  readonly keyFile: string | undefined;
}

/** The enrollment of one host: its code, and the file for the pre-shared key that the code fetches. */
export interface HostEnrollment {
  readonly code: MachineCode;
  readonly keyFile: string;
  /** The host's previous entry in the setting `machines`, if there was one. */
  readonly replaced: HostEntry | undefined;
}

/**
 * Parses `--machine` and `--key-file`. For `-`, it reads the codes from standard input. Rejects with Failure.
 */
export async function givenCodes(text: string | undefined, keyFile: string | undefined): Promise<Codes> {
  const codes = text ? await readCodes(text, (list) => listOf(list).map(parseCode)) : [];
  if (keyFile !== undefined && codes.length !== 1)
    throw new Failure('--key-file needs --machine with one code.', EXIT_USAGE);
  return { codes, keyFile };
}

/**
 * Returns the entries of the setting `machines` with the new hosts added, and the enrollment of each new
 * host. It does not use up the one-time codes.
 */
export function planEnrollments({ codes, keyFile }: Codes, layout: Layout, known: readonly HostEntry[] = []) {
  let entries = known;
  const enrollments = codes.map((code): HostEnrollment => {
    const next = withMachine(entries, entryFor(code, layout), keyFile === undefined ? {} : { key: keyFile });
    entries = next.entries;
    return { code, keyFile: next.entry.key, replaced: next.earlier };
  });
  return { entries, enrollments };
}

/** Whether one of the codes enrolls a key host. */
export const enrollsKeyHost = (enrollments: readonly HostEnrollment[]): boolean =>
  enrollments.some(({ code }) => code.kind === 'key-host');

/** Returns the steps that fetch the pre-shared keys, which uses up the codes. */
const enrollmentSteps = (enrollments: readonly HostEnrollment[]): readonly Step[] =>
  enrollments.map(({ code, keyFile, replaced }) => ['key', keyFile, () => fetchKey(code, keyFile, replaced)]);

/**
 * Makes the service's user the owner of the pre-shared keys, whether they were fetched here or copied from
 * another node.
 */
export async function adoptKeys(site: Site, enrollments: readonly HostEnrollment[]): Promise<void> {
  const copied = hostsIn(site.settings).filter(({ key }) =>
    isWithin(key, join(site.layout.folder, 'machines')),
  );
  const files = [...enrollments.map(({ keyFile }) => keyFile), ...copied.map(({ key }) => key)];
  for (const file of files.filter(existsSync)) await makePrivate(file, PRIVATE, findServiceUser(site));
}

/**
 * Returns the steps that enroll the hosts. The last step checks a newly enrolled key host, which cannot be
 * reached until its one-time code has been exchanged for the pre-shared key.
 */
export function keySteps(site: Site, enrollments: readonly HostEnrollment[]): readonly Step[] {
  const finish = async (): Promise<void> => {
    await adoptKeys(site, enrollments);
    if (enrollsKeyHost(enrollments)) await checkKeyHost(site);
  };
  const hosts = hostsIn(site.settings).map(({ address }) => address);
  return hosts.length === 0 ? [] : [...enrollmentSteps(enrollments), ['machines', hosts.join(', '), finish]];
}
