import { count, structure } from '@lockholm/base/aws/operator-shapes';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { Domain } from '../domain-keys/domain.ts';

/**
 * Ends the STS sessions of all accounts, by replacing the keys from which their secrets are derived. When it
 * returns, the change is durable and in force. The connection keys that sessions have obtained for volumes
 * stop within a minute.
 */
export const revokeSessions = ({ domain }: { readonly domain: Domain }) =>
  operatorOperation({
    name: 'RevokeSessions',
    input: structure({}),
    output: structure({
      /** The version number of the server's set of internal keys after the replacement. */
      Epoch: count,
    }),
    readOnly: false,
    audit: [],
    async run(_, call) {
      const { epoch } = await domain.revokeSessions();
      call.record.additionalEventData = { epoch };
      return { Epoch: epoch };
    },
  });
