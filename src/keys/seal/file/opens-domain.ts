import { openDomainState } from '../../engine/domain-state.ts';
import type { SealKeys } from './document.ts';

/**
 * Returns whether a server with this seal could open a domain state. A seal in a rotation has two root keys.
 */
export const opensDomainState = ({ root, former }: SealKeys, blob: Uint8Array): boolean =>
  [root, former].some((key) => key !== undefined && openDomainState(key, blob) !== undefined);
