/** The dependencies of STS operations. */

import type { Call } from '@lockholm/base/aws/call';
import type * as model from '@lockholm/base/aws/shapes/sts';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import type { Audit } from '@lockholm/platform/audit/open-audit';
import type { Directory } from '@lockholm/platform/auth/directory/directory';
import type { SessionKeys } from '@lockholm/platform/auth/session';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { operationsOf } from '@lockholm/platform/service/operation';
import type { SignInSettings } from '@lockholm/platform/service/platform';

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
