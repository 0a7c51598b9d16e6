/**
 * Compares the recovery folder with the files that `lockholm init --restore` needs, for `lockholm doctor` and
 * `lockholm status`. The server cannot do that itself: its sandbox hides the folder, which has the seal.
 */

import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '@lockholm/base/errors';
import type { Status } from '@lockholm/operator/operations/get-status';
import { readLastDrill } from '@lockholm/server/drill-record';
import type { Settings } from '@lockholm/settings/settings';
import { configuredCommandLine } from '../client/command-line.ts';
import { findHarm, readAsRestored } from '../installation/outdated-copy.ts';
import { findRenewedCertificates, type RenewedCertificate } from '../setup/certificates.ts';
import { findSettingsCopy, recoveryFiles, SEAL_COPY, settingsCopyFor } from '../setup/recovery-folder.ts';
import { copiesSeal } from '../setup/service.ts';
import { quoteForShell } from '../terminal/output.ts';
import { secretsFileName } from '../terminal/secrets-file.ts';
import { type Finding, fault, note, problem, skipped } from './check.ts';

/**
 * Returns the problems with which a restore from the recovery folder would fail or undo a change. A folder
 * that is disconnected, as in its safe, or that this user may not read has none. `file` is the absolute path
 * of the configuration file.
 */
export function findOutdatedCopies(
  settings: Settings,
  file: string | undefined,
  clusters: Status['HsmClusters'],
): readonly Finding[] {
  const { recoveryFolder: folder, seal } = settings;
  if (folder === null) return [];
  const copy = join(folder, SEAL_COPY);
  const comparisons = [
    () => (copiesSeal(settings) && [seal, copy].every(existsSync) ? [compareSealCopy(settings, copy)] : []),
    () =>
      whyNotCompared(settings, folder, file)
        ? []
        : [...compareCopies(settings, folder, file), ...findMissingSecrets(folder, clusters)],
  ];
  return comparisons
    .flatMap((compare) => {
      try {
        return compare();
      } catch (error) {
        const isDenied = (error as NodeJS.ErrnoException).code === 'EACCES';
        return !isDenied && fault(`${folder} cannot be read: ${messageOf(error)}.`, 'lockholm doctor');
      }
    })
    .filter((finding): finding is Finding => finding !== false && finding.Level === 'problem');
}

/** Whether the last restore drill has passed with this copy, and the seal has not changed since. */
export async function isProvedByDrill({ data, seal }: Settings, copy: string): Promise<boolean> {
  const last = await readLastDrill(data);
  return last?.passed === true && last.seal === copy && last.time > statSync(seal).mtimeMs;
}

/** Returns the command that renews the seal's copy. A node does not know which of its seals is the final one. */
export const renewSealCommand = ({ seal, store, data }: Settings, copy: string): string =>
  store === null
    ? configuredCommandLine(data, 'seal', 'save')
    : `cp --backup=numbered ${quoteForShell(seal)} ${quoteForShell(copy)}`;

/** Returns a finding if `copy` is not the present seal. */
export const compareSealCopy = (settings: Settings, copy: string): Finding | false =>
  !readFileSync(copy).equals(readFileSync(settings.seal)) &&
  fault(`${copy} differs from the present seal.`, renewSealCommand(settings, copy));

/** Returns a finding for each cluster whose secrets should be in the connected folder, but are not. */
export const findMissingSecrets = (folder: string, clusters: Status['HsmClusters']): readonly Finding[] =>
  clusters.flatMap(({ ClusterId, HasSecretsInRecoveryFolder }) => {
    const file = join(folder, secretsFileName(ClusterId));
    if (!HasSecretsInRecoveryFolder || existsSync(file)) return [];
    return fault(
      `A restore needs the secrets of ${ClusterId}, but ${file} is missing.`,
      copyCommand('COPY', file),
    );
  });

/** Returns why the copies in the folder cannot be compared, or undefined if they can. */
export function whyNotCompared(
  settings: Settings,
  folder: string,
  file: string | undefined,
): string | undefined {
  // The weekly check runs as the service's user, who cannot enter the folder even while it is connected.
  if (!existsSync(`${folder}/.`)) return `${folder} is not connected, or this user cannot read it.`;
  if (!(copiesSeal(settings) && existsSync(join(folder, SEAL_COPY))) && !findSettingsCopy(folder))
    return `${folder} has no recovery files. Its disk may not be connected.`;
  const hasFiles = file !== undefined || recoveryFiles(settings).length > 0;
  return hasFiles ? undefined : 'There is no configuration file to compare.';
}

/** Returns a finding if the connected folder has no copy of the seal. `compareSealCopy` compares a copy. */
function findMissingSeal(settings: Settings, folder: string): Finding | false {
  const copy = join(folder, SEAL_COPY);
  if (!copiesSeal(settings) || existsSync(copy)) return false;
  const text = `A restore needs the seal ${settings.seal}, which has no copy in ${folder}.`;
  return problem(text, copyCommand(settings.seal, copy), SEAL_COPY);
}

/** Compares the copies of the configuration file and of the files that it names, and looks for the seal. */
export function compareCopies(
  settings: Settings,
  folder: string,
  file: string | undefined,
): readonly (Finding | false)[] {
  const settingsCopy = settingsCopyFor(settings.servers.zones);
  const files = [...(file ? [{ copy: settingsCopy, path: file }] : []), ...recoveryFiles(settings)];
  const renewed = findRenewedCertificates(settings, folder);
  const others = files.filter(
    ({ copy }) => !renewed.some(({ cert, key }) => [cert.copy, key.copy].includes(copy)),
  );
  const findings = others.map(({ copy: name, path }) => {
    const copy = join(folder, name);
    const renew = copyCommand(path, copy);
    if (!existsSync(path)) return skipped(`${path} is missing, so its copy cannot be compared.`);
    if (!existsSync(copy))
      return problem(`A restore needs ${path}, which has no copy in ${folder}.`, renew, name);
    if (readFileSync(path).equals(readFileSync(copy))) return false;
    if (name === settingsCopy) return evaluateSettingsCopy(copy, path, renew);
    return fault(`${copy} differs from ${path}, so a restore would undo that change.`, renew);
  });
  return [
    findMissingSeal(settings, folder),
    ...findings,
    ...renewed.map((each) => noteRenewal(each, folder)),
  ];
}

/**
 * Evaluates the recovery folder's copy of the configuration file. An outdated copy is reported only if a
 * restore with it would fail or be less safe.
 */
function evaluateSettingsCopy(copy: string, path: string, renew: string) {
  const [saved, present] = [copy, path].map((each) => readAsRestored(each, path));
  if (saved === undefined || present === undefined)
    return fault(`${copy} differs from ${path}, and a restore could not use it.`, renew);
  const harm = findHarm(saved, present);
  if (harm === undefined) return false;
  return (harm.consequence === 'fails' ? fault : note)(`${copy} is outdated: ${harm.text}.`, renew);
}

export const copyCommand = (path: string, copy: string): string =>
  `install -m 600 ${quoteForShell(path)} ${quoteForShell(copy)}`;

const noteRenewal = ({ cert, key }: RenewedCertificate, folder: string) =>
  note(
    `${cert.path} was renewed. A restore installs the older copy, and asks for a new certificate if that copy has expired. Update the copy if you revoked the older certificate:`,
    [cert, key].map(({ path, copy }) => copyCommand(path, join(folder, copy))).join(' && '),
  );
