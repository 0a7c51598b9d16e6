/** Turns the wizard's input into calls. */
import { administratorActions, userActions } from '../../../../src/core/key-roles.ts';
import { isKeyPair } from '../../../../src/core/key-specs.ts';
import { awsCommand } from '../../api/command.ts';
import {
  type CreateKeyRequest,
  type KeySpec,
  type KeyUsageType,
  kms,
  type OriginType,
} from '../../api/kms.ts';
import { filled, type Pair } from '../../components/pairs-field.tsx';
import { fullAlias } from '../key.tsx';

export interface Principals {
  /** The ARNs that were chosen from the account's users and roles. */
  readonly chosen: readonly string[];
  /** ARNs, separated by spaces. An ARN may contain a comma. */
  readonly typed: string;
}

export interface KeyDraft {
  readonly spec: KeySpec;
  readonly usage: KeyUsageType;
  readonly origin: OriginType;
  readonly storeId: string;
  readonly isMultiRegion: boolean;
  readonly alias: string;
  readonly description: string;
  readonly tags: readonly Pair[];
  readonly administrators: Principals;
  readonly canDelete: boolean;
  readonly users: Principals;
}

export const emptyDraft: KeyDraft = {
  spec: 'SYMMETRIC_DEFAULT',
  usage: 'ENCRYPT_DECRYPT',
  origin: 'AWS_KMS',
  storeId: '',
  isMultiRegion: false,
  alias: '',
  description: '',
  tags: [],
  administrators: { chosen: [], typed: '' },
  canDelete: true,
  users: { chosen: [], typed: '' },
};

export const arnsOf = ({ chosen, typed }: Principals): readonly string[] => [
  ...new Set([...chosen, ...typed.split(/\s+/).filter(Boolean)]),
];

const allow = (Sid: string, AWS: readonly string[], actions: readonly string[], Condition?: object) =>
  AWS.length === 0
    ? []
    : [
        {
          Sid,
          Effect: 'Allow',
          Principal: { AWS },
          Action: actions.map((action) => `kms:${action}`),
          Resource: '*',
          Condition,
        },
      ];

/** KMS developer guide, "Default key policy". `root` is the ARN of the account. */
export function policyOf(
  { spec, usage, origin, isMultiRegion, canDelete, ...draft }: KeyDraft,
  root: string,
): object {
  const users = arnsOf(draft.users);
  const administer = [
    ...administratorActions.filter(
      (action) => canDelete || !['ScheduleKeyDeletion', 'Delete*'].includes(action),
    ),
    ...(canDelete ? [] : ['DeleteAlias']),
    ...(origin === 'EXTERNAL' ? ['ImportKeyMaterial'] : []),
    ...(isMultiRegion ? ['ReplicateKey'] : []),
  ];
  const forServices = { Bool: { 'kms:GrantIsForAWSResource': 'true' } };
  return {
    Version: '2012-10-17',
    Statement: [
      ...allow('Enable IAM User Permissions', [root], ['*']),
      ...allow('KeyAdministrators', arnsOf(draft.administrators), administer),
      ...allow('KeyUsers', users, [...userActions[usage], ...(isKeyPair(spec) ? ['GetPublicKey'] : [])]),
      // Attaching a volume creates a grant in the user's name.
      ...(spec === 'SYMMETRIC_DEFAULT'
        ? allow('KeyUsersAttachVolumes', users, ['CreateGrant', 'ListGrants', 'RevokeGrant'], forServices)
        : []),
    ],
  };
}

export function requestOf(draft: KeyDraft, root: string): CreateKeyRequest {
  const tags = filled(draft.tags).map(([TagKey, TagValue]) => ({ TagKey, TagValue }));
  return {
    KeySpec: draft.spec,
    KeyUsage: draft.usage,
    Origin: draft.origin,
    CustomKeyStoreId: draft.origin === 'AWS_CLOUDHSM' ? draft.storeId : undefined,
    MultiRegion: draft.isMultiRegion || undefined,
    Description: draft.description || undefined,
    Tags: tags.length > 0 ? tags : undefined,
    Policy: JSON.stringify(policyOf(draft, root)),
  };
}

export function commandOf(draft: KeyDraft, root: string): string {
  const create = kms.command('CreateKey', requestOf(draft, root));
  if (draft.alias === '') return create;
  const alias = awsCommand('kms', 'create-alias', { 'alias-name': fullAlias(draft.alias) });
  return `key=$(${create} \\\n  --query KeyMetadata.KeyId --output text)\n${alias} \\\n  --target-key-id "$key"`;
}
