/**
 * The names and setup steps of the encryption options, worded for the user's deployment. For
 * example, a provider's tenant is advised to put HSMs on "your own machine". If the server already runs on
 * the user's machine, that would be misleading, so the advice is "a second machine".
 *
 * A step that starts in lower case is a command, to run where the question was asked. Any other step is a
 * sentence, which may end in a colon and a command to run elsewhere. Words in capitals are placeholders.
 */

import type { OptionId, SetUp } from '@lockholm/base/aws/shapes/lockholm';
import type { AccountId } from '@lockholm/base/ids';
import { hasProvider, isOnYourMachine, isUndeclared } from '@lockholm/custody-rules/set-up-text';
import { findHardware, type Machine } from '../../collect/state.ts';
import type { ReporterParts } from '../parts.ts';
import { declaredSetUp } from './api-set-up.ts';

/** The properties of the reader that the wording depends on. */
export interface Audience {
  readonly account: AccountId;
  readonly setUp: SetUp;
  /** Whether the reader asks as the operator, and not through an account's API. */
  readonly isOperator: boolean;
  /** Whether the reader is a tenant who cannot work on the server's machine. */
  readonly needsOperator: boolean;
  /** Whether other machines can call the server over HTTPS. */
  readonly isReachable: boolean;
  /** Whether the reader's account has single sign-on. */
  readonly hasSignIn: boolean;
  /** Whether the server has a key host. If so, the option `own-server` is simulated with a key host too. */
  readonly hasKeyHost: boolean;
  /** The name of the reader's declared hardware HSM on the server, if any. A new key store there uses it. */
  readonly hardware?: string | undefined;
}

export async function audienceOf(
  sources: ReporterParts,
  account: AccountId,
  machine: Machine,
): Promise<Audience> {
  const { endpoint, listensBeyondHost, seal, signIn, signInAccount } = machine;
  const setUp = await declaredSetUp(sources, account);
  return {
    account,
    setUp,
    isOperator: sources.viewer === undefined,
    needsOperator: sources.viewer !== undefined && setUp.RunBy === 'provider',
    isReachable: listensBeyondHost && endpoint.startsWith('https:'),
    hasSignIn: Boolean(signIn?.signIn) && signInAccount === account,
    hasKeyHost: seal.isOnKeyHost === true,
    hardware: (await findHardware(sources, account, machine))?.name,
  };
}

export interface OptionText {
  readonly name: string;
  readonly about: string;
  readonly steps: readonly string[];
}

/** The options' names for a server that is declared to be on another company's machine. */
export const optionNames: Readonly<Record<OptionId, string>> = {
  'default-key': 'Default encryption',
  'customer-managed-key': 'Customer managed key',
  'imported-key': 'Imported key (BYOK)',
  'exported-key': 'Exported from CloudHSM to KMS',
  'custom-key-store': 'Custom key store on this server',
  'own-hsms': 'Custom key store on your own machine',
  'own-hsms-disconnected': 'Your own key store, disconnected',
  'own-server': 'Lockholm on your own machine',
};

/**
 * Returns the words for a machine other than the server's. If the server may already run on the reader's own
 * machine, "your own machine" would be ambiguous, so the words are "a second machine".
 */
export const hsmPlace = ({ setUp }: Audience): string =>
  hasProvider(setUp) && !isUndeclared(setUp) ? 'your own machine' : 'a second machine';

export function describeOption(id: OptionId, audience: Audience): OptionText {
  const words = (about: string, ...steps: readonly string[]) => ({ name: optionNames[id], about, steps });
  switch (id) {
    case 'default-key':
      return words('SSE-S3, AWS managed keys', 'aws s3 mb s3://BUCKET');
    case 'customer-managed-key':
      return words('You choose who may use it', 'lockholm key create NEW_KEY');
    case 'imported-key':
      return words(
        'The server gets a copy',
        'aws kms create-key --origin EXTERNAL',
        'Import your key material: docs/kms/importing-key-material.md.',
      );
    case 'exported-key':
      return words(
        'The HSM no longer protects it',
        'Run an HSM for a few hours, and import its key: docs/kms/importing-key-material.md#export-a-key-from-cloudhsm-to-kms.',
      );
    case 'custom-key-store':
      if (audience.hardware !== undefined)
        return {
          name: 'Custom key store, hardware HSM',
          about: `The device ${audience.hardware} on this server`,
          steps: [
            `lockholm key-store create NEW_STORE --device ${audience.hardware}`,
            'lockholm key create NEW_KEY --key-store NEW_STORE',
          ],
        };
      return words(
        'Software HSMs, weaker than CloudHSM',
        'lockholm key-store create NEW_STORE',
        'lockholm key create NEW_KEY --key-store NEW_STORE',
      );
    case 'own-hsms':
      return {
        ...words('You control the HSMs', ...ownHsmSteps(audience)),
        name: `Custom key store on ${hsmPlace(audience)}`,
      };
    case 'own-hsms-disconnected':
      return words(
        'You cannot read the data either',
        ...ownHsmSteps(audience),
        'lockholm key-store disconnect NEW_STORE',
      );
    case 'own-server':
      return {
        ...words('The provider stores only ciphertext', ...ownServerSteps(audience)),
        ...(isOnYourMachine(audience.setUp) && {
          name: 'Objects in a provider’s bucket',
          about: 'The keys stay with you',
        }),
      };
  }
}

function ownHsmSteps(audience: Audience): readonly string[] {
  return [
    'Install Lockholm on a machine on your own premises that is not the server’s. HSM_ADDRESS is its IP address.',
    allowListStep(audience),
    ...signInSteps(audience),
    'On that machine: lockholm init --as tenant-hsm-host --profile PROFILE --provider nobody --recovery-folder REMOVABLE_DISK',
    ...createStoreSteps('that machine'),
  ];
}

/** Returns the steps that create a key store and a key, once the account has an HSM machine. */
export const createStoreSteps = (machine: string): readonly string[] => [
  `On ${machine}, with the disk for the secrets connected: lockholm key-store create NEW_STORE --profile PROFILE`,
  'lockholm key create NEW_KEY --key-store NEW_STORE',
];

/** Returns the step that lets the server connect to the HSM machine. */
function allowListStep({ needsOperator, isReachable, hasSignIn }: Audience): string {
  const command = 'lockholm admin set hsm-allow-list+=HSM_ADDRESS --reload';
  if (needsOperator) return `Ask the operator to run: ${command}`;
  // A server with single sign-on may be reached through a TLS proxy.
  return isReachable || hasSignIn
    ? `On the server: ${command}`
    : 'Restart the server so that the two can reach each other, with: --listen SERVER_ADDRESS:4566 --tls auto --hsm-allow-list HSM_ADDRESS';
}

/** Returns the steps that give the HSM machine an administrator's profile, PROFILE. */
function signInSteps({ account, needsOperator, hasSignIn }: Audience): readonly string[] {
  if (hasSignIn)
    return [
      'On that machine, sign in as an administrator, whose profile is PROFILE: lockholm login SERVER_URL',
    ];
  if (needsOperator)
    return ['Copy your AWS profile, PROFILE, to that machine. It needs an address of the server with HTTPS.'];
  return [
    `lockholm account create-access-key ${account} --out hsms.join`,
    'Move the file hsms.join to that machine, and run there: lockholm login hsms.join --trust-sender --profile PROFILE',
  ];
}

const NEW_SERVER_OPTIONS =
  '--public-url SERVER_URL --backup BACKUP_FOLDER --recovery-folder RECOVERY_FOLDER --objects BUCKET_URL --objects-endpoint BUCKET_ENDPOINT --objects-credentials BUCKET_CREDENTIALS';

/**
 * Returns the steps that set up your own server. `lockholm init` cannot be repeated with other answers, so
 * its command has the backup, the declarations and the kind of seal.
 *
 * @param needsQuorum Whether two people must unseal the server, or its key host.
 */
export function ownServerSteps({ setUp, hasKeyHost }: Audience, needsQuorum = false): readonly string[] {
  const seal = hasKeyHost
    ? '--machine - --key-file KEY_FILE'
    : `--seal SEAL_FILE${needsQuorum ? ' --seal-needs people' : ''}`;
  const declarations = `--self-hosted yes --provider nobody --jurisdiction ${setUp.YourJurisdictions.join() || 'YOUR_COUNTRY'}`;
  return [
    ...(hasKeyHost
      ? [
          `Set up a key host on a second machine on your own premises${needsQuorum ? ', with a quorum as the only slot of its seal' : ''}. The next command reads its code: docs/deployment/key-host.md.`,
        ]
      : []),
    `On your own premises, set up a server with a backup, and with its objects in a bucket of the provider (docs/deployment/production-setup.md): lockholm init ${NEW_SERVER_OPTIONS} ${seal} ${declarations}`,
    'Follow all the steps that lockholm init prints, from starting the new server to the restore drill.',
  ];
}
