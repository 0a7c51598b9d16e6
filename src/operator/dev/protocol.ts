/** The additional endpoint of a server that runs with `--dev`. */
import type { Caller } from '@lockholm/base/aws/call';
import type { Region } from '@lockholm/base/ids';
import { DevProtocol } from '@lockholm/platform/api/dev-protocol';
import { OPERATOR_SERVICE } from '@lockholm/platform/auth/authorizer';
import { OPERATOR_EVENTS } from '@lockholm/platform/service/server-event';
import { type ResetParts, reset } from './reset.ts';

export interface DevServiceParts extends ResetParts {
  readonly caller: Caller;
  readonly region: Region;
}

/** Returns the protocol that serves the reset operation, which runs as `caller`. */
export function devProtocol({ caller, region, ...parts }: DevServiceParts): DevProtocol {
  const operation = reset(parts);
  const operations = new Map([[operation.name, operation]]);
  const service = { name: OPERATOR_SERVICE, eventSource: OPERATOR_EVENTS, operations };
  return new DevProtocol({ service, caller, region });
}
