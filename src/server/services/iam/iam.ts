/** The dependencies of IAM operations. */

import type { Call } from '../../../base/aws/call.ts';
import type { Clock } from '../../../base/clock.ts';
import type { Engine } from '../../../keys/engine/protocol/messages.ts';
import type { Directory } from '../../platform/auth/directory/directory.ts';
import type { Rows, RowsChange } from '../../platform/database/rows-contract.ts';
import type { SignInSettings } from '../../platform/service/platform.ts';

export type IamCall = Call<RowsChange>;

/** The last use of an access key or a role, according to the audit log. */
interface KeyUse {
  /** Milliseconds since the epoch. */
  readonly time: number;
  readonly region: string;
  readonly service: string;
}

export interface Iam {
  readonly rows: Rows;
  /** Looks up and changes users, groups, roles and policies. */
  readonly directory: Directory;
  readonly engine: Engine;
  readonly clock: Clock;
  /** The single sign-on settings, which can change while the server runs. */
  readonly live: { readonly current: SignInSettings };
  /** Returns the last use, if any. `id` is an access key id or the unique id of a role. */
  lastUse(id: string, created: number): Promise<KeyUse | undefined>;
}
