/** The implemented STS operations. Any other operation of the service model is refused. */
import type { Resolution } from '../../../core/call.ts';
import { assumeRole } from './assume-role.ts';
import { assumeRoleWithWebIdentity } from './assume-role-with-web-identity.ts';
import { decodeAuthorizationMessage } from './decode-authorization-message.ts';
import { getAccessKeyInfo } from './get-access-key-info.ts';
import { getCallerIdentity } from './get-caller-identity.ts';
import { getFederationToken } from './get-federation-token.ts';
import { getSessionToken } from './get-session-token.ts';
import type { Sts, StsCall } from '../sts.ts';

export interface StsRow<Input, Output, Resolved> {
  resolve(input: Input, call: StsCall, sts: Sts): Resolution<Resolved> | Promise<Resolution<Resolved>>;
  run(input: Input, call: StsCall, resolved: Resolved, sts: Sts): Output | Promise<Output>;
  /** The input members to record in the journal. They MUST NOT include a token. */
  readonly audit: readonly (keyof Input & string)[];
}

export const operationTable = {
  AssumeRole: assumeRole,
  AssumeRoleWithWebIdentity: assumeRoleWithWebIdentity,
  DecodeAuthorizationMessage: decodeAuthorizationMessage,
  GetAccessKeyInfo: getAccessKeyInfo,
  GetCallerIdentity: getCallerIdentity,
  GetFederationToken: getFederationToken,
  GetSessionToken: getSessionToken,
} as const;
