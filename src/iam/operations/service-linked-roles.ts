/**
 * The IAM operations on service-linked roles (IAM API reference). No service assumes these roles in Lockholm,
 * so they have no permissions policy.
 */
import { hash } from 'node:crypto';
import type {
  CreateServiceLinkedRoleRequest,
  GetServiceLinkedRoleDeletionStatusRequest,
} from '@lockholm/base/aws/shapes/iam';
import type { AccountId } from '@lockholm/base/ids';
import { entityArn } from '@lockholm/platform/auth/directory/entity';
import { invalidInput, noSuchEntity } from '@lockholm/platform/auth/directory/errors';
import { linkedRoleName } from '../model/service-links.ts';
import { operation } from '../operation.ts';
import { byArn, namedEntity } from '../requests/resolvers.ts';
import { DEFAULT_SESSION } from './roles.ts';
import { showRole } from './shared/responses.ts';

export const createServiceLinkedRole = operation('CreateServiceLinkedRole', {
  on: byArn((input: CreateServiceLinkedRoleRequest, { account }) =>
    entityArn('role', { account, ...linkedRoleName(input) }),
  ),
  readOnly: false,
  async run(input, call, _found, { directory }) {
    const { account, time: created } = call;
    const { path, name } = linkedRoleName(input);
    if ((await directory.find(account, 'role', name)) !== undefined)
      throw invalidInput(
        `Service role name ${name} has been taken in this account, please try a different suffix.`,
      );
    const Statement = [
      { Effect: 'Allow', Principal: { Service: input.AWSServiceName }, Action: 'sts:AssumeRole' },
    ];
    const { value, change } = await directory.create('role', {
      account,
      name,
      path,
      created,
      tags: [],
      attached: [],
      inline: {},
      description: input.Description ?? '',
      trust: JSON.stringify({ Version: '2012-10-17', Statement }),
      maxSession: DEFAULT_SESSION,
      instanceProfiles: [],
      boundary: null,
      linkedService: input.AWSServiceName,
    });
    await call.commit(change);
    return { Role: await showRole(directory, value) };
  },
});

/** The role is deleted before the call returns, so no task is stored. */
export const deleteServiceLinkedRole = operation('DeleteServiceLinkedRole', {
  on: namedEntity('role', 'RoleName'),
  readOnly: false,
  async run(_input, call, role, { directory }) {
    const { path, name, linkedService } = role.value;
    if (linkedService === undefined) throw noSuchEntity(`The role ${name} is not a service-linked role.`);
    await call.commit(await directory.delete('role', role));
    return { DeletionTaskId: withChecksum(`task${path}${name}/${call.eventId}`, call.account) };
  },
});

const TASK_ID = /^task(\/aws-service-role\/[^/]+\/)([^/]+)\/[^/]+$/;
const CHECKSUM_DIGITS = 12;

/** Replaces the last group of a task's UUID with a checksum, which detects mistakes. It is not a secret. */
function withChecksum(taskId: string, account: AccountId): string {
  const start = taskId.slice(0, -CHECKSUM_DIGITS);
  return start + hash('sha256', account + start).slice(0, CHECKSUM_DIGITS);
}

export const getServiceLinkedRoleDeletionStatus = operation('GetServiceLinkedRoleDeletionStatus', {
  on: byArn(({ DeletionTaskId }: GetServiceLinkedRoleDeletionStatusRequest, { account }) => {
    const [, path, name] = TASK_ID.exec(DeletionTaskId) ?? [];
    if (path === undefined || name === undefined)
      throw invalidInput('DeletionTaskId must be an id that DeleteServiceLinkedRole returned.');
    return entityArn('role', { account, path, name });
  }),
  readOnly: true,
  run({ DeletionTaskId }, { account }) {
    if (DeletionTaskId !== withChecksum(DeletionTaskId, account))
      throw noSuchEntity(`The deletion task ${DeletionTaskId} cannot be found.`);
    return { Status: 'SUCCEEDED' };
  },
});
