/**
 * The entry type of the machine register, which lists every host that this server has ever used, other than
 * its own nodes.
 *
 * The register has no database table of its own. Each kind of machine stores the rows that it needs for
 * authorization, and has a reader that converts them to this type. `operator/machines/register.ts` combines
 * the readers.
 */
import type { AccountId } from '@lockholm/base/ids';
import type { KindName } from './names.ts';

/** One machine. Times are in milliseconds since the epoch, or null if no row records them. */
export interface RegisteredMachine {
  readonly kind: KindName;
  /**
   * The id that `lockholm machine mark-lost` takes. If the machine has reported no id, this is its latest
   * name.
   */
  readonly id: string;
  readonly owner: 'operator' | AccountId;
  /** Every name or address that the machine has had, oldest first. */
  readonly names: readonly string[];
  /** When the machine was enrolled. */
  readonly admitted: number | null;
  /**
   * The machine's pre-shared key was created after this time, so older copies of the server do not have it.
   * If this is absent, any copy may have the key.
   */
  readonly keyNewAfter?: number;
  /**
   * How and when the machine was taken out of use. Null while it
   * is in use.
   */
  readonly end: { readonly how: 'marked-lost' | 'replaced' | 'removed'; readonly time: number | null } | null;
}
