/** The dependencies of STS operations. */

import type { Call } from '../../../base/aws/call.ts';
import type * as model from '../../../base/aws/shapes/sts.ts';
import type { Engine } from '../../../keys/engine/protocol/messages.ts';
import type { Audit } from '../../platform/audit/open-audit.ts';
import type { Directory } from '../../platform/auth/directory/directory.ts';
import type { SessionKeys } from '../../platform/auth/session.ts';
import type { Rows, RowsChange } from '../../platform/database/rows-contract.ts';
import { operationsOf } from '../../platform/service/operation.ts';
import type { SignInSettings } from '../../platform/service/platform.ts';

export type StsCall = Call<RowsChange>;

export interface Sts {
  readonly rows: Rows;
  readonly engine: Engine;
  /** Returns the server's keys for signing session tokens. New sessions use the first. */
  readonly sessionKeys: () => SessionKeys;
  /** Looks up IAM users, roles and policies. */
  readonly directory: Directory;
  /** The single sign-on settings, which can change while the server runs. */
  readonly live: { readonly current: SignInSettings };
  /** Finds the audit events of recently refused requests. */
  readonly refusals: Audit['refusals'];
  /**
   * Whether root users may call AssumeRole. AWS forbids it. `--dev` allows it, because its callers are root
   * users by default and the code under test assumes roles.
   */
  readonly rootMayAssumeRoles: boolean;
}

export const operation = operationsOf<typeof model, Sts>();
