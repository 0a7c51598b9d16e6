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
  /** Where AWS reaches the proxies. The listener sets it; undefined if this node has none. */
  endpoint: string | undefined;
}

export const operation = operationsOf<typeof model, Xks>();
