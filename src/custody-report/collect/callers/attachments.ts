/** Lists how a user or role has its identity policies, so that advice can say how to take one away. */

import { Directory } from '@lockholm/platform/auth/directory/directory';
import { type Group, type Role, type User, userOrRoleTable } from '@lockholm/platform/auth/directory/entity';
import { loadPolicy } from '@lockholm/platform/auth/directory/policy-reference';
import { inlinePolicyName } from '@lockholm/platform/auth/permissions';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { NamedCaller } from '../shared/question.ts';

/** One way in which a user or role has a policy. It can have a managed policy in several ways. */
export interface Attachment {
  /** The policy's name in a `Permit`, which for a managed policy is its ARN. */
  readonly policy: string;
  /** The name of an inline policy. Undefined for a managed policy. */
  readonly inline?: string;
  /** The name of the group that has the policy. Undefined if the user or role has it directly. */
  readonly group?: string;
}

/** Returns an empty list unless the caller is a user or role. */
export async function listAttachments(rows: Rows, caller?: NamedCaller): Promise<readonly Attachment[]> {
  const id = caller?.holder?.split('/')[1];
  const entity = id === undefined ? undefined : (await rows.get(userOrRoleTable, id))?.value;
  if (entity === undefined) return [];
  const directory = new Directory(rows);
  const attachments = [...(await policiesOf(directory, entity))];
  for (const groupId of 'groups' in entity ? entity.groups : []) {
    const group = (await directory.byId('group', groupId))?.value;
    if (group === undefined) continue;
    attachments.push(...(await policiesOf(directory, group)).map((each) => ({ ...each, group: group.name })));
  }
  return attachments;
}

async function policiesOf(directory: Directory, holder: User | Role | Group): Promise<readonly Attachment[]> {
  const managed = await Array.fromAsync(holder.attached, (reference) => loadPolicy(directory, reference));
  return [
    ...Object.keys(holder.inline).map((inline) => ({ policy: inlinePolicyName(holder, inline), inline })),
    ...managed.flatMap((found) => (found ? { policy: found.arn } : [])),
  ];
}
