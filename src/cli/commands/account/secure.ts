/**
 * `lockholm account secure`: secures an account after the server's seal and data were stolen. It replaces the
 * access keys, rotates the KMS keys, and lists the permissions that the attacker may have added. An
 * interrupted run can be repeated.
 */

import { realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { awsFiles, settingsOf } from '@lockholm/aws-profiles/files';
import { hasProfileVariable, profileNameOf } from '@lockholm/aws-profiles/resolve';
import * as kms from '@lockholm/base/aws/shapes/kms';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import { decryptWithIdentities } from '@lockholm/base/crypto/age';
import { messageOf } from '@lockholm/base/errors';
import { isWithin } from '@lockholm/base/files/disks';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { readCredentialFile } from '@lockholm/base/files/text-file';
import { REPLACE_MACHINE_CREDENTIAL } from '@lockholm/base/text/hsm-commands';
import { printable, shellCommand as sh, unpadded } from '@lockholm/base/text/printable';
import { MOVE_CREDENTIALS } from '@lockholm/custody-rules/seal-steps';
import type { ProfileKey } from '@lockholm/operator/accounts/aws-files';
import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { findProfiles, loadProfile, type Profile } from '../../client/api-profile.ts';
import { commandLine, withTarget } from '../../client/command-line.ts';
import { actsAsTenant } from '../../client/custody-connection.ts';
import { callOperator, OperatorFailure } from '../../client/operator-client.ts';
import { personalKeyPath } from '../../client/personal-key.ts';
import { filesWithKey, replaceKey } from '../../client/profile-file.ts';
import { findStepsTarget, resumeCommand } from '../../client/recovery-steps.ts';
import { addTaskOptions, ignoreError } from '../../client/task.ts';
import { confirm } from '../../terminal/confirm.ts';
import { Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { print, printJson, printNotice } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { parsePath } from '../../terminal/path-argument.ts';

/** The exit code if the owner must still review permissions, or if a KMS key could not be rotated. */
const EXIT_UNFINISHED = 3;

const defineCommand = (account: Command) =>
  addTaskOptions(
    account
      .command('secure')
      .summary('Secure your account after the server’s seal and data were stolen')
      .description(
        'Secure your account after the server’s seal and data were stolen. This replaces your access keys and rotates your KMS keys.',
      )
      .option(
        '--identity <file>',
        'your age private key (default: the key created by login --new-key)',
        parsePath,
      )
      .option(
        '--keep-permissions <code>',
        'confirm that you granted the permissions that the previous run listed',
      )
      .option('--yes', 'do not ask for confirmation'),
  );

type Options = OptionsOf<typeof defineCommand>;

const EFFECTS = [
  'This deletes every access key, and every credential of an XKS proxy or HSM machine, that the attacker may have, and ends the account’s sessions.',
  'Profiles on this machine get new keys. Other applications, and AWS if it uses a proxy, stop until you give them new ones.',
  'Until it is finished, only the new keys can change anything in the account.',
];

export function registerSecure(account: Command): void {
  defineCommand(account).action(async (options) => {
    await confirm(EFFECTS, 'Secure the account?', options.yes);
    const { profile, result: first } = await endStolenAccess(options);
    recordChange(
      'The access keys that were stolen',
      'are deleted, but the account is not secured yet. Run the command again to continue.',
    );
    const api = new ApiClient(profile, options);
    await replaceCredentials(api, profile, first.Deleted, options);
    const failures = await rotateKeys(profile, first.KeysToRotate);
    // The digest confirms that the owner has reviewed the listed permissions. An empty list needs no review.
    const KeepPermissions =
      first.Permissions.length === 0 ? first.PermissionsDigest : options.keepPermissions;
    const last = await api.call(model, 'SecureAccount', { KeepPermissions });
    await replaceCredentials(api, profile, last.Deleted, options);
    const Deleted = [...first.Deleted, ...last.Deleted];
    if (!last.IsSecured || failures.length > 0) process.exitCode = EXIT_UNFINISHED;
    if (options.json) return printJson({ ...last, Deleted });
    const rotated = first.KeysToRotate.length - failures.length;
    const lines = [
      `Credentials deleted: ${Deleted.length}. KMS keys rotated: ${rotated}.`,
      ...failures,
      ...(last.IsSecured
        ? [
            `The account is secured. For the data that remains to be moved: ${commandLine(options, 'custody', 'report')}`,
            ...(await resumeLines(api, options)),
          ]
        : reviewLines(last, options)),
    ];
    print(lines.map(printable).join('\n'));
  });
}

/**
 * Returns the step that resumes a suspended account. Only the operator can do that, so the result is empty
 * without access to the operator socket.
 */
async function resumeLines(api: ApiClient, { data }: Options): Promise<readonly string[]> {
  const status = await callOperator(data, 'GetStatus', {}).catch(() => undefined);
  const suspended = status?.Backup.SuspendedAccounts ?? [];
  if (suspended.length === 0) return [];
  const { Account } = await api.call(model, 'GetCheckpoint', {});
  if (!suspended.includes(Account)) return [];
  return [
    'It is still suspended. Repeat the revocations that the restore has undone, and then resume it:',
    `  ${resumeCommand(Account, await findStepsTarget(data))}`,
  ];
}

/**
 * Returns the commands that give a new credential to each IAM user, XKS proxy and HSM machine that has lost an
 * active one.
 */
function replacementLines(deleted: readonly model.DeletedCredential[], options: Options): readonly string[] {
  const active = deleted.filter(({ WasActive }) => WasActive);
  const users = new Set(active.flatMap(({ UserName }) => UserName ?? []));
  const proxies = new Set(active.flatMap(({ ProxyArn }) => ProxyArn ?? []));
  return [
    ...[...users].flatMap((user) => [
      `User ${user} needs a new access key:`,
      `  ${withTarget(sh`aws iam create-access-key --user-name ${user}`, options)}`,
    ]),
    ...[...proxies].flatMap((arn) => {
      const [name, region] = [arn.slice(arn.indexOf('/') + 1), arn.split(':')[3] ?? ''];
      return [
        `Proxy ${name} needs a new credential:`,
        `  ${withTarget(sh`lockholm xks rotate ${name} --region ${region}`, options)}`,
      ];
    }),
    ...active.flatMap(({ MachineAddress }) =>
      MachineAddress === undefined
        ? []
        : [
            `The HSM machine ${MachineAddress} needs a new credential. Run this there:`,
            `  ${REPLACE_MACHINE_CREDENTIAL}`,
          ],
    ),
  ];
}

const reviewLines = ({ Permissions, PermissionsDigest }: model.SecureAccountResponse, options: Options) => [
  'The account is not secured yet. The attacker may have added these. Remove each one that you did not add:',
  ...Permissions.flatMap(({ Name, Why, Steps }) => [
    `  - ${unpadded(`${Name}: ${Why}`)}`,
    ...Steps.map((step) => `      ${withTarget(step, options)}`),
  ]),
  `Then repeat this command. If all of them are yours: ${commandLine(options, 'account', 'secure', '--keep-permissions', PermissionsDigest, ...(options.yes ? ['--yes'] : []))}`,
];

/**
 * Returns the credentials files that contain the given access key. Files in the data folder are excluded,
 * because the attacker may steal that folder again.
 */
async function findFiles({ data }: Options, accessKeyId: string) {
  const all = await filesWithKey([awsFiles(process.env)[1], join(data, 'credentials')], accessKeyId);
  const folder = await realpath(data).catch(() => undefined);
  const files = all.filter((file) => folder === undefined || !isWithin(file, folder));
  return { files, isInDataFolder: files.length < all.length };
}

/**
 * Loads the profile NAME-root if it exists, and otherwise the named profile. `login` saves the root access
 * key under that name, while the printed commands use the profile NAME.
 */
async function loadRootProfile(options: Options): Promise<Profile> {
  const { env } = process;
  const root = { ...options, profile: `${profileNameOf(options.profile, env)}-root` };
  const isNamed = options.profile !== undefined || hasProfileVariable(env);
  const hasRoot = isNamed && settingsOf(await findProfiles(root, env), root.profile)?.aws_access_key_id;
  return loadProfile(hasRoot ? root : options);
}

/**
 * Deletes the stolen credentials, after replacing the caller's own key if necessary. The new key is saved
 * first, so that a crash cannot lock the owner out.
 */
async function endStolenAccess(options: Options) {
  const old = await loadRootProfile(options);
  const api = new ApiClient(old, options);
  const result = await api.call(model, 'SecureAccount', {}).catch(ignoreError('StolenCredentialException'));
  if (result !== undefined) return { profile: old, result };
  const { files, isInDataFolder } = await findFiles(options, api.accessKeyId);
  if (isInDataFolder)
    throw new Failure(
      `The access key is in the data folder, ${options.data}, where the attacker could find the new one too. First:\n  ${MOVE_CREDENTIALS.join('\n  ')}`,
    );
  if (files.length === 0)
    throw new Failure(
      'The access key is in no credentials file, where a new one could replace it. Use --profile.',
    );
  const credentials = (await askOperator(api, options)) ?? (await fetchRecoveryKey(api, options));
  recordChange(`The root access key ${credentials.accessKeyId}`, 'was created.');
  await replaceKey(files, api.accessKeyId, credentials);
  printNotice(`The new root access key ${credentials.accessKeyId} is in ${files.join(' and ')}.`);
  const profile = { ...old, credentials };
  return { profile, result: await new ApiClient(profile, options).call(model, 'SecureAccount', {}) };
}

/**
 * Creates a root access key through the operator socket, which the attacker cannot reach. Returns undefined
 * for a tenant, or if the call needs multi-party approval.
 */
async function askOperator(api: ApiClient, options: Options): Promise<ProfileKey | undefined> {
  if (await actsAsTenant(options)) return undefined;
  const { Account: AccountId } = await api.call(model, 'GetCheckpoint', {});
  const created = await callOperator(options.data, 'CreateAccessKey', { AccountId }).catch(
    (error: unknown) => {
      if (!(error instanceof OperatorFailure && error.code === 'ApprovalRequiredException')) throw error;
    },
  );
  const key = created?.AccessKey;
  return key && { accessKeyId: key.AccessKeyId, secretAccessKey: key.SecretAccessKey };
}

/** Gets a new root access key through the API. Its secret arrives encrypted to the owner's age key. */
async function fetchRecoveryKey(api: ApiClient, options: Options): Promise<ProfileKey> {
  const { identity = personalKeyPath() } = options;
  const ageKeys = (await readCredentialFile(identity).catch(ignoreMissing)) ?? '';
  const { AccessKeyId, EncryptedSecret } = await api.call(model, 'CreateRecoveryKey', {});
  const secret = await decryptWithIdentities(ageKeys, EncryptedSecret);
  if (secret === undefined)
    throw new Failure(
      `${identity} has no key for the account’s recipient. Name your age key with --identity.`,
    );
  return { accessKeyId: AccessKeyId, secretAccessKey: secret };
}

/**
 * Replaces the deleted access keys in the profiles on this machine, and prints who else needs a new
 * credential. It prints that at once, and even if it fails, because a repeated run cannot list credentials
 * that are already deleted.
 */
async function replaceCredentials(
  api: ApiClient,
  profile: Profile,
  deleted: readonly model.DeletedCredential[],
  options: Options,
): Promise<void> {
  const remaining = new Set(deleted);
  try {
    for (const each of deleted) if (await renewProfiles(api, profile, each, options)) remaining.delete(each);
  } finally {
    for (const line of replacementLines([...remaining], options))
      (options.json ? printNotice : print)(printable(line));
  }
}

/**
 * Replaces a deleted access key in the profiles on this machine, and returns whether any had it. A key that
 * was inactive is not replaced, because that would restore access that the owner had revoked.
 */
async function renewProfiles(
  api: ApiClient,
  { credentials }: Profile,
  { AccessKeyId, WasActive, UserName, ProxyArn, MachineAddress }: model.DeletedCredential,
  options: Options,
): Promise<boolean> {
  if (!WasActive || (ProxyArn ?? MachineAddress) !== undefined) return false;
  const { files } = await findFiles(options, AccessKeyId);
  if (files.length === 0) return false;
  const key = UserName === undefined ? credentials : await createUserKey(api, UserName);
  await replaceKey(files, AccessKeyId, key);
  return true;
}

async function createUserKey(api: ApiClient, UserName: string): Promise<ProfileKey> {
  const key = (await api.iam('CreateAccessKey', { UserName }))?.one('AccessKey');
  return {
    accessKeyId: key?.one('AccessKeyId')?.text ?? '',
    secretAccessKey: key?.one('SecretAccessKey')?.text ?? '',
  };
}

/**
 * Rotates the KMS keys, and returns a message for each failure. A rotation can fail if the attacker has
 * changed the key policy.
 */
async function rotateKeys(profile: Profile, arns: readonly string[]): Promise<readonly string[]> {
  const failures: string[] = [];
  for (const KeyId of arns) {
    const api = new ApiClient({ ...profile, region: KeyId.split(':')[3] ?? profile.region });
    await api
      .call(kms, 'RotateKeyOnDemand', { KeyId })
      .catch((error: unknown) => failures.push(`${KeyId} was not rotated: ${messageOf(error)}`));
  }
  return failures;
}
