/**
 * `--admin` and `--user`, which add to the default key policy (KMS developer guide, "Default key policy").
 */

import { isDeepStrictEqual } from 'node:util';
import { InvalidArgumentError } from 'commander';
import { administratorActions, userActions } from '../../base/aws/key-roles.ts';
import * as kms from '../../base/aws/shapes/kms.ts';
import type { ApiClient } from '../api-client.ts';
import { type OptionsOf, optionGroup } from '../options.ts';
import { showStep } from '../task.ts';
import { aliasTaken, type Key } from './named-key.ts';

const roles = [
  { option: 'admin', Sid: 'KeyAdministrators', actions: administratorActions },
  { option: 'user', Sid: 'KeyUsers', actions: userActions.ENCRYPT_DECRYPT },
] as const;

const WHO = 'a user’s name, role/NAME or an ARN; may be repeated';

export const addAccessOptions = optionGroup((command) =>
  command
    .option('--admin <who>', `may manage the key, its policy and its grants: ${WHO}`, addPrincipal)
    .option('--user <who>', `may encrypt and decrypt: ${WHO}`, addPrincipal),
);

export type AccessOptions = OptionsOf<typeof addAccessOptions>;

function addPrincipal(who: string, before: readonly string[] = []): readonly string[] {
  if (/^[\w+=,.@:/-]+$/.test(who)) return [...before, who];
  throw new InvalidArgumentError('It takes a user’s name, role/NAME or an ARN.');
}

const arnOf = (who: string, { AWSAccountId, Arn = '' }: Key): string =>
  who.startsWith('arn:')
    ? who
    : `arn:${Arn.split(':')[1]}:iam::${AWSAccountId}:${who.includes('/') ? who : `user/${who}`}`;

const statementsFor = (options: AccessOptions, key: Key) =>
  roles.flatMap(({ option, Sid, actions }) => {
    const AWS = options[option]?.map((who) => arnOf(who, key));
    const Action = actions.map((action) => `kms:${action}`);
    return AWS === undefined ? [] : [{ Sid, Effect: 'Allow', Principal: { AWS }, Action, Resource: '*' }];
  });

interface Statement {
  readonly Sid?: string;
  readonly Principal?: { readonly AWS?: string | readonly string[] };
}

/** KMS returns a list of one principal as a string. */
const normalized = (statement: Statement) => ({
  ...statement,
  Principal: new Set([statement.Principal?.AWS].flat()),
});

/**
 * Sets the administrators and users of a new key. For a key in use, it rejects with a Failure if they differ.
 */
export async function applyAccess(
  api: ApiClient,
  alias: string,
  key: Key,
  isNew: boolean,
  options: AccessOptions,
): Promise<void> {
  const wanted = statementsFor(options, key);
  // A new key is checked even without options, because an interrupted run may have had some.
  if (wanted.length === 0 && !isNew) return;
  const name = { KeyId: key.KeyId, PolicyName: 'default' };
  const policy = JSON.parse((await api.call(kms, 'GetKeyPolicy', name)).Policy ?? '{}') as {
    Statement: Statement[];
  };
  const { ours = [], others = [] } = Object.groupBy([policy.Statement].flat(), ({ Sid }) =>
    roles.some((role) => role.Sid === Sid) ? 'ours' : 'others',
  );
  if (isDeepStrictEqual(ours.map(normalized), wanted.map(normalized))) return;
  if (!isNew) throw aliasTaken(alias, 'it has other administrators or users');
  showStep('Setting the key policy');
  await api.call(kms, 'PutKeyPolicy', {
    ...name,
    Policy: JSON.stringify({ ...policy, Statement: [...others, ...wanted] }),
  });
}
