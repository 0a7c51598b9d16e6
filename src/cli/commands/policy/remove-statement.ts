/**
 * `lockholm policy remove-statement`: removes Allow statements from the policy of a key, bucket or role
 * through the public APIs. Other commands suggest it as a remediation.
 */

import { type WithPrincipals, withoutDeletedPrincipals } from '@lockholm/base/aws/deleted-principals';
import * as kms from '@lockholm/base/aws/shapes/kms';
import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { addProfileOptions } from '../../client/api-profile.ts';
import { addServerOptions } from '../../program/program.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { printJson, printNotice } from '../../terminal/output.ts';

interface Statement extends WithPrincipals {
  readonly Sid?: string;
  readonly Effect: string;
}
interface Policy {
  readonly Statement: readonly Statement[];
}
interface PolicyCalls {
  read(): Promise<string | undefined>;
  write(policy: Policy): Promise<unknown>;
}

export function registerRemoveStatement(policy: Command): void {
  const command = policy
    .command('remove-statement')
    .argument('<arn>', 'the ARN of a key, a bucket, or a role (for its trust policy)')
    .argument('<statements...>', 'the Sid of each statement, or its position (from 0) if it has no Sid')
    .description('Remove Allow statements from a policy, and print them');
  addProfileOptions(addServerOptions(command)).action(async (arn, names, options) => {
    const [, , service, region] = arn.split(':');
    const api = await ApiClient.open({ ...options, region: region || options.region }, service);
    const calls = callsFor(api, arn);
    const document: Policy = JSON.parse((await calls.read()) ?? '');
    const all = [document.Statement].flat();
    const removed = names.flatMap((name) => {
      const found = all.filter(
        ({ Sid, Effect }, index) => Effect === 'Allow' && (Sid || String(index)) === name,
      );
      if (found.some(({ Sid }) => Sid) && found.some(({ Sid }) => !Sid))
        throw new Failure(
          `${name} is the Sid of one statement, and the position of another. Nothing was changed. Give both a Sid of their own, or edit the policy.`,
        );
      if (found.length > 0) return found;
      throw new Failure(`The policy of ${arn} has no Allow statement ${name}. Nothing was changed.`);
    });
    await calls.write({ ...document, Statement: withoutDeletedPrincipals(remaining(all, removed)) });
    printNotice(`Removed from the policy of ${arn}:`);
    printJson(removed);
  });
}

/**
 * Returns the statements that stay. An Allow without a Sid is given a Sid if its position changes. Otherwise,
 * repeating the command would remove that statement too, by its new position.
 */
function remaining(all: readonly Statement[], removed: readonly Statement[]): readonly Statement[] {
  const taken = new Set(all.map(({ Sid }) => Sid));
  return all
    .filter((statement) => !removed.includes(statement) && withoutDeletedPrincipals([statement]).length > 0)
    .map((statement, index) => {
      if (statement.Sid || statement.Effect !== 'Allow' || all[index] === statement) return statement;
      let number = all.indexOf(statement);
      while (taken.has(`Statement${number}`)) number += all.length;
      return { ...statement, Sid: `Statement${number}` };
    });
}

/**
 * A statement that allows no caller. It replaces the last statement of a trust policy, which cannot be empty.
 */
const TRUST_NO_CALLER = { Effect: 'Deny', Principal: { AWS: '*' }, Action: 'sts:AssumeRole' };

function callsFor(api: ApiClient, arn: string): PolicyCalls {
  const [, , service, , , resource = ''] = arn.split(':');
  if (service === 'kms')
    return {
      read: async () => (await api.call(kms, 'GetKeyPolicy', { KeyId: arn })).Policy,
      write: (policy) => api.call(kms, 'PutKeyPolicy', { KeyId: arn, Policy: JSON.stringify(policy) }),
    };
  const bucket = { bucket: resource, query: { policy: '' } };
  if (service === 's3')
    return {
      read: async () => (await api.s3({ method: 'GET', ...bucket })).body.toString(),
      write: (policy) =>
        api.s3(
          policy.Statement.length === 0
            ? { method: 'DELETE', ...bucket }
            : {
                method: 'PUT',
                ...bucket,
                headers: { 'content-type': 'application/json' },
                body: JSON.stringify(policy),
              },
        ),
    };
  if (!resource.startsWith('role/'))
    throw new Failure(`${arn} is not the ARN of a key, bucket or role.`, EXIT_USAGE);
  const RoleName = resource.slice(resource.lastIndexOf('/') + 1);
  return {
    async read() {
      const role = (await api.iam('GetRole', { RoleName }))?.one('Role');
      if (role?.one('Arn')?.text !== arn) throw new Failure(`Use a profile of the account that has ${arn}.`);
      return decodeURIComponent(role.one('AssumeRolePolicyDocument')?.text ?? '');
    },
    write(policy) {
      const kept = policy.Statement.length === 0 ? { ...policy, Statement: [TRUST_NO_CALLER] } : policy;
      return api.iam('UpdateAssumeRolePolicy', { RoleName, PolicyDocument: JSON.stringify(kept) });
    },
  };
}
