/**
 * Defines the dependencies of the XKS (external key store) proxy's operations, and the helper that declares
 * an operation.
 */

import type * as model from '@lockholm/base/aws/shapes/xks';
import type { Kms } from '@lockholm/kms';
import { operationsOf } from '@lockholm/platform/service/operation';
import type { Platform } from '@lockholm/platform/service/platform';

export interface Xks extends Pick<Platform, 'rows' | 'engine' | 'clock' | 'audit'> {
  readonly kms: Kms;
  /** The URL at which AWS reaches the proxies. It is undefined if this node does not listen for XKS calls. */
  endpoint: string | undefined;
}

export const operation = operationsOf<typeof model, Xks>();
