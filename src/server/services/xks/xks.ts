/**
 * Defines the dependencies of the XKS (external key store) proxy's operations, and the helper that declares
 * an operation.
 */

import type * as model from '../../../base/aws/shapes/xks.ts';
import { operationsOf } from '../../platform/service/operation.ts';
import type { Platform } from '../../platform/service/platform.ts';
import type { Kms } from '../kms/index.ts';

export interface Xks extends Pick<Platform, 'rows' | 'engine' | 'clock' | 'audit'> {
  readonly kms: Kms;
  /** The URL at which AWS reaches the proxies. It is undefined if this node does not listen for XKS calls. */
  endpoint: string | undefined;
}

export const operation = operationsOf<typeof model, Xks>();
