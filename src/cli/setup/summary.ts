/** Formats the summary that `lockholm init` prints at its end. */

import { existsSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { REQUEST_DAYS } from '@lockholm/audit-verifier/approvals/actions';
import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import { parseStep } from '@lockholm/base/text/next-step';
import { COMPANY_COUNTRIES, OWN_PREMISES } from '@lockholm/custody-rules/jurisdictions';
import { SLOT_HOLDERS } from '@lockholm/custody-rules/names';
import { ADD_QUORUM, COST_OF_QUORUM, ROTATE_SEAL } from '@lockholm/custody-rules/seal-steps';
import { COMPANY } from '@lockholm/platform/auth/accounts';
import { findInstalledFile, type Layout } from '../installation/layout.ts';
import { findSettingsFile, usesUnnamedFile } from '../installation/settings-file.ts';
import { LIMIT_OF_KEY_HOST } from '../installation/this-machine.ts';
import { print, quoteForShell } from '../terminal/output.ts';
import type { Plan } from './plan.ts';
import { enableChecksLine } from './routine-checks.ts';

/** Whether systemd is running, by the test of sd_booted(3). */
export const hasSystemd = (): boolean => existsSync('/run/systemd/system');

/** Returns a command such as `systemctl restart lockholm`, with `--user` for a per-user installation. */
export const systemctlLine = ({ isSystem }: Layout, verb: string): string =>
  `systemctl ${isSystem ? '' : '--user '}${verb} lockholm`;

/** Returns the command that starts the service. */
export function startCommand(layout: Layout): string {
  const { isSystem, unit, settings, checkTimer } = layout;
  if (!hasSystemd())
    return `${isSystem ? 'runuser -u lockholm -- ' : ''}lockholm serve --config ${quoteForShell(settings)}  # systemd does not run here`;
  // The system-wide unit starts the timer itself. A user's service manager finds only the units that are
  // linked or enabled by path.
  if (isSystem) return 'systemctl enable --now lockholm';
  const checks = existsSync(checkTimer) ? ` && ${enableChecksLine(layout)}` : '';
  return `loginctl enable-linger && systemctl --user enable --now ${quoteForShell(unit)}${checks}`;
}

/**
 * Returns the commands that switch the seal to Shamir shares. The share holders must test their shares on the
 * running server before the automatic unseal method can be removed.
 */
function quorumLines({ layout, settings }: Plan): readonly string[] {
  // The seal's current unseal method, which the shares replace.
  const slot = settings.sealPkcs11 ? 'pkcs11' : settings.sealCommand ? 'command' : 'file';
  const asService = (line: string) =>
    layout.isSystem && line.startsWith('lockholm seal unseal') ? `runuser -u lockholm -- ${line}` : line;
  const steps = [...ADD_QUORUM.map(asService), `lockholm seal remove ${slot}`, ROTATE_SEAL];
  return settings.store === null
    ? [
        ...steps.map((step) => (parseStep(step).instruction === '' ? step : `# ${step}`)),
        // The share holders' jurisdiction must be declared if the seal used a PKCS#11 token or a program,
        // because that may belong to another company. Otherwise they inherit the operator's jurisdiction.
        ...(slot === 'file' ? [] : [`lockholm custody declare --jurisdiction ${SLOT_HOLDERS}=YOUR_COUNTRY`]),
      ]
    : [
        '# Add a quorum to the seal, and remove its other slot: docs/deployment/high-availability.md#change-the-seal',
      ];
}

const SEAL_COSTS: Readonly<Record<Plan['sealNeeds'], string>> = {
  nothing:
    'The server unseals automatically, so anyone who steals the machine can read all data. A seal that needs people or another\n' +
    'machine stops that, but the server then waits for them after every reboot: docs/deployment/seal-and-auto-unseal.md',
  people: COST_OF_QUORUM,
  machine:
    'After every reboot, the server serves nothing until the other machine answers. That machine must refuse a stolen\n' +
    'one. If it is lost, so is the data, unless you add a quorum: docs/deployment/seal-and-auto-unseal.md#manual-unseal-with-shamir-shares',
};

const COST_OF_KEY_HOST =
  'The server serves nothing while its key host is unavailable. If this machine is compromised or stolen, run\n' +
  `lockholm machine revoke-access there.\n${LIMIT_OF_KEY_HOST}`;

/**
 * Prints what an attacker with a stolen server can read, or what the chosen protection costs in availability.
 */
export const showCostOfSeal = ({ sealNeeds, settings }: Plan): void =>
  print(`\n${settings.keyHost === null ? SEAL_COSTS[sealNeeds] : COST_OF_KEY_HOST}`);

/**
 * Prints how fast the audit log grows. The figure is for Encrypt calls, each of which takes up to 245 bytes
 * in the log, and 32 bytes in its Merkle tree.
 */
export const showGrowthOfLog = (): void =>
  print(
    '\nThe audit log grows by up to 2.4 GB a day at 100 calls a second, and nothing expires by default.\n' +
      'The backup holds all of it, and a second copy of the last `backup-days`.\n' +
      'To keep a year of it: lockholm admin set audit-retention-days=365',
  );

/** Returns the line that makes commands find this server, unless they do already. */
export function selectCommands(layout: Layout): readonly string[] {
  const found = findSettingsFile(undefined) ?? findInstalledFile();
  const isFound =
    found !== undefined && existsSync(found) && realpathSync(found) === realpathSync(layout.settings);
  if (isFound && !usesUnnamedFile(undefined)) return [];
  const reason = isFound ? 'some settings need a named file' : 'commands would find another server';
  return [`export LOCKHOLM_CONFIG=${quoteForShell(layout.settings)}  # ${reason}`];
}

/**
 * Returns the command that declares who controls a key, HSM or volume host. Until it has run, the custody
 * report does not count the host as a protection. `--root` cannot be added later, because a former
 * administrator is assumed to have kept the host's secrets.
 */
export const declareMachine = (host: string): string =>
  '# If other people administer that machine, add --root NAMES. If it is rented, or stands in a data centre: --provider NAME --provider-jurisdiction COUNTRIES\n' +
  `  # For COUNTRIES, list ${COMPANY_COUNTRIES}.\n` +
  `  lockholm custody declare --machine ${quoteForShell(host)} --provider ${OWN_PREMISES}`;

/** Prints the commands that complete the setup of a server. */
export function showNextSteps(plan: Plan): void {
  const { layout, rules, recovery, settings } = plan;
  const request = quoteForShell(layout.request);
  const identities = plan.sealNeeds === 'people' ? ' --share KEY_FILE_1 --share KEY_FILE_2' : '';
  const hasSeal = settings.keyHost === null;
  const signers = rules?.people.map(({ name }) => name).join(', ');
  const lines = [
    ...selectCommands(layout),
    startCommand(layout),
    ...(plan.sealNeeds === 'people' ? quorumLines(plan) : []),
    settings.keyHost && declareMachine(settings.keyHost.host),
    signers &&
      `lockholm custodians approve ${request} --key SSH-KEY  # ${signers}, within ${REQUEST_DAYS} days`,
    signers && `lockholm custodians run ${request}`,
    `lockholm backup drill${hasSeal ? ` --seal ${quoteForShell(join(recovery, 'seal'))}${identities}` : ''}`,
    'lockholm doctor',
  ];
  print(`\nNext:\n  ${lines.filter(Boolean).join('\n  ')}`);
  if (settings.store !== null)
    print(
      `On each further machine, put the settings, the ${hasSeal ? 'seal' : 'pre-shared key'} and the other files that they name at the same paths, then:\n` +
        `  lockholm init --another-node${layout.isSystem ? '' : ` --folder ${quoteForShell(layout.folder)}`}`,
    );
  if (settings.store !== null && settings.heartbeatUrlFile !== null)
    print(`Do not copy ${settings.heartbeatUrlFile}. Each node needs its own URL in that file.`);
  const [domain] = settings.s3Domain;
  if (domain !== undefined)
    print(
      `Most S3 clients connect to BUCKET.${domain}, so add *.${domain} to your DNS${settings.tlsCert === null ? '' : ' and your certificate'}.`,
    );
  print(
    `To use account ${plan.company ?? FIRST_ACCOUNT}${plan.signIn ? ' while sign-in is down' : ''}:\n` +
      `  export AWS_SHARED_CREDENTIALS_FILE=${quoteForShell(join(recovery, 'credentials'))}` +
      (plan.company === undefined ? '' : ` AWS_PROFILE=${COMPANY}`),
  );
}

/**
 * Prints what the operator must keep safe. The recovery folder has copies of all secrets that a replacement
 * machine needs.
 */
export function showWhatToKeep({ settings, recovery, rules, sealNeeds }: Plan): void {
  const hasSeal = settings.keyHost === null;
  const lines = [
    `Keep one thing: the recovery folder, ${recovery}. Put its disk in a safe.`,
    'It has the root access keys, the settings, and the keys and passwords that they name.',
    'lockholm key-store create adds the secrets of your custom key stores to it.',
    hasSeal
      ? 'It also has the copy of the seal, without which no backup can be restored.'
      : 'The copy of the seal is in the key host’s own recovery folder, which must never reach this machine.',
    settings.sealPkcs11 !== null &&
      'It does not have the PIN of seal-pkcs11. A restore needs that PIN and its token, so keep a copy of the PIN off this machine.',
    settings.sealCommand !== null &&
      'It does not have the program of seal-command, or its credentials. A restore needs both, so keep copies off this machine.',
    sealNeeds === 'people' && 'Each share holder keeps their own age key.',
    rules && 'Each custodian keeps their own private SSH key.',
  ];
  print(`\n${lines.filter(Boolean).join('\n')}`);
}
