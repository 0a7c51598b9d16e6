import { openDomainState } from '../../engine/domain-state.ts';
import type { SealKeys } from './document.ts';

/**
 * Returns whether the seal's root key decrypts a domain state, the blob with the server's internal keys.
 * During a rotation, the former root key is tried too.
 */
export const opensDomainState = ({ root, former }: SealKeys, blob: Uint8Array): boolean =>
  [root, former].some((key) => key !== undefined && openDomainState(key, blob) !== undefined);
