import { count, structure } from '@lockholm/base/aws/operator-shapes';
import { assertDefined } from '@lockholm/base/ids';
import { recordSessionRevocation } from '@lockholm/platform/auth/lasting-access';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { Domain } from '../domain-keys/domain.ts';

/**
 * Ends the STS sessions of all accounts, by replacing the keys from which their secrets are derived. When it
 * returns, the change is durable and in force. The connection keys that sessions have obtained for volumes
 * stop within a minute.
 */
export const revokeSessions = ({ domain, rows }: { readonly domain: Domain; readonly rows: Rows }) =>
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
      const { epoch, sessionKeys } = await domain.revokeSessions();
      await recordSessionRevocation(rows, assertDefined(sessionKeys[0], 'session key').id);
      call.record.additionalEventData = { epoch };
      return { Epoch: epoch };
    },
  });
