/** The additional endpoint of a server that runs with `--dev`. */
import type { Caller } from '../../../base/aws/call.ts';
import type { Region } from '../../../base/ids.ts';
import { DevProtocol } from '../../platform/api/dev-protocol.ts';
import { OPERATOR_SERVICE } from '../../platform/auth/authorizer.ts';
import { OPERATOR_EVENTS } from '../../platform/service/server-event.ts';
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
