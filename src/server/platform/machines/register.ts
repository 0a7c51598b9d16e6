/**
 * The register of machines has one entry for each machine that this server has used besides its own nodes.
 * It is a view: each kind keeps the rows that its authorisation needs, and a reader beside those rows returns
 * them in this form. `operator/machines/register.ts` joins the readers.
 */
import type { AccountId } from '../../../base/ids.ts';
import type { KindName } from './names.ts';

/** Times are in milliseconds since the epoch. One is null if it happened under a release that kept none. */
export interface RegisteredMachine {
  readonly kind: KindName;
  /**
   * The id that `lockholm machine mark-lost` takes. It is the latest name if the machine has stated no id.
   */
  readonly id: string;
  readonly owner: 'operator' | AccountId;
  /** Every name or address that it has had, with the latest last. */
  readonly names: readonly string[];
  readonly admitted: number | null;
  /** No copy of a server from before this time has its pre-shared key. If it is absent, any copy may. */
  readonly keyNewAfter?: number;
  /** Null while the machine is in use. */
  readonly end: { readonly how: 'given-up' | 'replaced' | 'removed'; readonly time: number | null } | null;
}
