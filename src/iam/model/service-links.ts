/**
 * The names of service-linked roles, and their protection (IAM user guide, "Create a service-linked role").
 */

import type { CreateServiceLinkedRoleRequest, UpdateRoleRequest } from '@lockholm/base/aws/shapes/iam';
import { ServiceError } from '@lockholm/base/errors';
import { type AccountId, parseServicePrincipal } from '@lockholm/base/ids';
import type { Directory } from '@lockholm/platform/auth/directory/directory';
import { invalidInput } from '@lockholm/platform/auth/directory/errors';
import { irregularNames } from './linked-role-names.ts';

const LINKED_PATH = '/aws-service-role/';
/** AWS keeps the roles of IAM Identity Center here. */
const RESERVED_PATH = '/aws-reserved/';
const MAX_ROLE_NAME = 64;

/**
 * The services whose role names accept a custom suffix. Of the 71 services in LocalStack's recorded AWS
 * responses, only these do.
 */
const SUFFIXED_SERVICES = ['autoscaling', 'connect', 'lexv2'];

/**
 * Throws InvalidInput for a path in which only AWS creates roles. Policies trust such roles by their path.
 */
export function refuseReservedPath(path: string): void {
  if (path.toLowerCase().startsWith(LINKED_PATH))
    throw invalidInput(`The path prefix ${LINKED_PATH} is reserved. Use CreateServiceLinkedRole.`);
  if (path.toLowerCase().startsWith(RESERVED_PATH))
    throw invalidInput(`The path prefix ${RESERVED_PATH} is reserved. Choose another path.`);
}

const capitalise = (word: string): string => word.charAt(0).toUpperCase() + word.slice(1);

/**
 * Returns the path and name of a service's role, such as `AWSServiceRoleForAccessAnalyzer`. Throws
 * InvalidInput.
 */
export function linkedRoleName({ AWSServiceName, CustomSuffix }: CreateServiceLinkedRoleRequest) {
  const service = parseServicePrincipal(AWSServiceName);
  if (service === undefined)
    throw invalidInput(`${AWSServiceName} is not a service principal, such as autoscaling.amazonaws.com.`);
  if (CustomSuffix !== undefined && !SUFFIXED_SERVICES.includes(service))
    throw invalidInput(`Custom suffix is not allowed for ${AWSServiceName}`);
  const words = irregularNames.get(service) ?? service.split(/[.-]/).map(capitalise).join('');
  const name = `AWSServiceRoleFor${words}${CustomSuffix === undefined ? '' : `_${CustomSuffix}`}`;
  if (name.length > MAX_ROLE_NAME)
    throw invalidInput(`The role name ${name} has more than ${MAX_ROLE_NAME} characters.`);
  return { path: `${LINKED_PATH}${AWSServiceName}/`, name };
}

/**
 * The operations that may name a service-linked role. CreateRole is listed so that it fails with
 * EntityAlreadyExists.
 */
const PERMITTED = /^(?:(?:Create|Tag|Untag|Update|DeleteServiceLinked)Role|UpdateRoleDescription)$/;

/**
 * Throws UnmodifiableEntity if a write would change more than the tags or description of a service-linked
 * role. Key policies trust such a role because only its service can assume it.
 */
export async function protectLinkedRole(
  operation: string,
  { RoleName, MaxSessionDuration }: Partial<UpdateRoleRequest>,
  account: AccountId,
  directory: Directory,
): Promise<void> {
  if (RoleName === undefined || (PERMITTED.test(operation) && MaxSessionDuration === undefined)) return;
  const role = await directory.find(account, 'role', RoleName);
  if (role?.value.linkedService !== undefined)
    throw new ServiceError(
      'UnmodifiableEntity',
      `Cannot perform the operation on the protected role '${role.value.name}' - this role is only modifiable by AWS`,
    );
}
