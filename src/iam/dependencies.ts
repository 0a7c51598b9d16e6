/** The dependencies of IAM operations. */

import type { Call } from '@lockholm/base/aws/call';
import type { Clock } from '@lockholm/base/clock';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import type { Directory } from '@lockholm/platform/auth/directory/directory';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import type { SignInSettings } from '@lockholm/platform/service/platform';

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
  /** The settings in force. Those for single sign-on can change while the server runs. */
  readonly live: { readonly current: SignInSettings & { readonly dev: boolean } };
  /** Returns the last use, if any. `id` is an access key id or the unique id of a role. */
  lastUse(id: string, created: number): Promise<KeyUse | undefined>;
}
